import {
  ALL_KEYS,
  leaseLocksOf,
  sessionWriteOf,
  type KeyRange,
  type LeaseId,
  type TransactionAge,
  type TransactionPrepare,
} from '@kvorum/model'
import { compareAges, overlapAny, worksConflict } from '@kvorum/placement'
import type { Group, NodeState } from '../state/state.js'
import { sharesLocks } from './sharedLocks.js'

/**
 * What a command that waits for locks keeps new prepares away from. If it needs several keys, a lease, or a key with many readers,
 * overlapping transactions would otherwise never leave all of that free at once.
 */
export interface Reservation {
  readonly ranges: readonly KeyRange[]
  /** The lease that it revokes. */
  readonly lease: LeaseId | null
  /** Only younger prepares give way, so the oldest transaction always gets through. Null: all give way. */
  readonly age: TransactionAge | null
  /** Of a prepare, which may only read some of the keys. */
  readonly work: Uint8Array | null
}

/** A revocation learns its keys only when it is applied, so it reserves the whole shard. */
export function reservationOf({ locks, age, work }: TransactionPrepare): Reservation {
  const { leases, ends } = leaseLocksOf(work)
  return ends
    ? { ranges: [ALL_KEYS], lease: leases[0]!, age, work }
    : { ranges: locks, lease: null, age, work }
}

export function mustGiveWay(
  state: NodeState,
  group: Group,
  prepare: TransactionPrepare,
  { ranges, lease, age, work }: Reservation,
): boolean {
  if (age !== null && compareAges(age, prepare.age) >= 0) return false
  if (lease !== null && holdsLease(group, prepare, lease)) return true
  if (!overlapAny(ranges, prepare.locks)) return false
  return work === null || !sharesLocks(state) || worksConflict(work, prepare.work)
}

function holdsLease({ machine }: Group, { work }: TransactionPrepare, lease: LeaseId): boolean {
  if (leaseLocksOf(work).leases.includes(lease)) return true
  // A session's write does not name its lease until it is applied.
  const session = sessionWriteOf(work)?.tag.session
  return session !== undefined && machine.shard?.sessions.byId.get(session)?.lease === lease
}
