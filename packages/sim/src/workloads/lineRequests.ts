import { pointRange, prefixRange, utf8, type GroupId, type RangeOp, type Revision } from '@kvorum/model'
import type { KvRequest } from '../check/models/kv.js'
import type { Random } from '../determinism/random.js'
import { keyPrefix } from '../plan/plan.js'
import { del, put, range } from './requests.js'

/** Joins or leaves the line in the first area, or reads it. A join may read it too, and write in another area. */
export function lineRequest(
  random: Random,
  areas: readonly GroupId[],
  newest: Revision,
  value: string,
): KvRequest {
  const line = keyPrefix(areas[0]!)
  const key = `${line}${random.int(0, 11)}`
  if (random.chance(0.2))
    return { kind: 'write', op: random.chance(0.5) ? put(key, value) : del(pointRange(utf8(key)), false) }
  const op = lineRead(random, line, newest)
  if (random.chance(0.85)) return { kind: 'read', op, serializable: random.chance(0.2) }
  const elsewhere = random.chance(0.3) ? [put(`${keyPrefix(random.pick(areas))}12`, `${value}+`)] : []
  return {
    kind: 'write',
    op: { kind: 'txn', compares: [], success: [put(key, value), ...elsewhere, op], failure: [] },
  }
}

/** All of these can share a walk, and most can use an index instead. */
function lineRead(random: Random, line: string, newest: Revision): RangeOp {
  const keysOnly = random.chance(0.5)
  return range(prefixRange(utf8(random.chance(0.8) ? line : `${line}1`)), {
    target: random.pick(['create', 'mod']),
    order: random.pick(['ascend', 'descend']),
    limit: keysOnly ? random.int(1, 3) : 1,
    keysOnly,
    maxCreate: random.chance(0.5) ? Math.max(1, newest - random.int(0, 20)) : 0,
  })
}
