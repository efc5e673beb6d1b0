import { prefixRange, utf8, type GroupId, type LeaseId, type TxnOp } from '@kvorum/model'
import type { KvRequest } from '../check/models/kv.js'
import type { Random } from '../determinism/random.js'
import { keyPrefix } from '../plan/plan.js'
import { modIs, put, range } from './requests.js'

/** A put with one of the newest leases: on its own, in the line of a lock, or with another lease in the other branch. Or its end. */
export function leasedWrite(
  random: Random,
  area: GroupId,
  leases: readonly { readonly id: LeaseId }[],
  value: string,
): KvRequest {
  const line = `${keyPrefix(area)}${random.pick([0, 0, 0, 5, 9])}`
  const key = `${line}${random.int(0, 5)}`
  const lease = (): LeaseId => random.pick(leases.slice(random.chance(0.8) ? -2 : -30)).id
  if (random.chance(0.04)) return { kind: 'leaseRevoke', lease: lease() }
  const attach = put(key, value, lease())
  const holder = range(prefixRange(utf8(line)), { target: 'create', order: 'ascend', limit: 1 })
  const join: TxnOp = { kind: 'txn', compares: [], success: [attach, holder], failure: [] }
  const either: TxnOp = {
    kind: 'txn',
    compares: [modIs(key, 0)],
    success: [attach],
    failure: [put(key, value, lease())],
  }
  return { kind: 'write', op: random.pick([attach, attach, join, join, either]) }
}
