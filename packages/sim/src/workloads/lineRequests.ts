import { pointRange, prefixRange, utf8, type GroupId, type Revision } from '@kvorum/model'
import type { KvRequest } from '../check/models/kv.js'
import type { Random } from '../determinism/random.js'
import { keyPrefix } from '../plan/plan.js'
import { del, put, range } from './requests.js'

/** Joins or leaves a line, or reads it in a way that can share its walk with other reads. */
export function lineRequest(random: Random, group: GroupId, newest: Revision, value: string): KvRequest {
  const line = keyPrefix(group)
  const key = `${line}${random.int(0, 11)}`
  if (random.chance(0.2))
    return { kind: 'write', op: random.chance(0.6) ? put(key, value) : del(pointRange(utf8(key)), false) }
  const keysOnly = random.chance(0.5)
  const op = range(prefixRange(utf8(random.chance(0.8) ? line : `${line}1`)), {
    target: random.pick(['create', 'mod']),
    order: random.pick(['ascend', 'descend']),
    limit: keysOnly ? random.int(1, 3) : 1,
    keysOnly,
    maxCreate: random.chance(0.5) ? Math.max(1, newest - random.int(0, 20)) : 0,
  })
  return { kind: 'read', op, serializable: random.chance(0.2) }
}
