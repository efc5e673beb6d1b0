import { pointRange, prefixRange, utf8, type Compare, type LeaseId, type Op, type TxnOp } from '@kvorum/model'
import type { KvRequest } from '../check/models/kv.js'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { keyPrefix } from '../plan/plan.js'
import { del, get, modIs, put } from './requests.js'

/**
 * Most of these writes only read one of a few guard keys, so they share its lock. The others change a guard in every way there is,
 * or delete what the guards protect. A guard with `lease` is deleted when that ends.
 */
export function fencedWrite(cluster: Cluster, random: Random, value: string, lease: LeaseId): KvRequest {
  const area = random.pick(cluster.areas.slice(0, 2))
  const guard = `${keyPrefix(area)}guard`
  const truth = cluster.truthOf(area)
  const compares: Compare[] = [modIs(guard, truth.view(truth.revision).get(guard)?.mod ?? 0)]
  const fenced = (op: Op): TxnOp => ({ kind: 'txn', compares, success: [op], failure: [get(guard)] })
  const other = keyPrefix(random.pick(cluster.areas.filter(each => each !== area)))
  if (random.float() < 0.85) return { kind: 'write', op: fenced(put(`${other}f${random.int(0, 19)}`, value)) }
  const changes = [
    put(guard, value),
    put(guard, value, lease),
    del(pointRange(utf8(guard))),
    fenced(put(`${other}guard`, value)),
    del(prefixRange(utf8(`${other}f`))),
  ]
  return { kind: 'write', op: random.pick(changes) }
}
