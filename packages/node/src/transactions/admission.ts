import { LIMITS, type TransactionAge } from '@kvorum/model'
import { compareAges, footprintsConflict, footprintsOverlap, mayWriteKeysOf } from '@kvorum/placement'
import { failCall } from '../calls/calls.js'
import type { NodeState, Turn } from '../state/state.js'
import { mayShareLocks, sharesLocks } from './sharedLocks.js'
import type { ClientTransaction, TransactionDuty } from './state.js'

/**
 * A transaction that needs the keys of an older one would die in the shards, which costs as many log entries as a commit. If this
 * node coordinates both, the younger one waits here instead, without locks. So only one per node contends for a hot key.
 *
 * This only saves work; the shards' locks keep transactions apart. Nothing waits for one that is itself waiting here, so a hot key
 * does not hold up unrelated ones.
 */
export function waitsInQueue(turn: Turn, work: ClientTransaction): boolean {
  if (work.isAdmitted) return false
  const ahead = turn.state.transactions.admitted.findLast(
    other => (other.keyBits & work.keyBits) !== 0 && isInTheWay(turn, other, work),
  )
  if (ahead === undefined) return false
  if (ahead.waiters.length < LIMITS.transactionsWaitingMax) ahead.waiters.push(work)
  else failCall(turn, work.call, 'tooManyRequests')
  return true
}

function isInTheWay(turn: Turn, other: ClientTransaction, work: ClientTransaction): boolean {
  const { age, footprint } = work
  if (other.footprint === null || footprint === null || other.call.done) return false
  if (!footprintsOverlap(other.footprint, footprint)) return false
  if (compareAges(other.age, age) < 0)
    return footprintsConflict(other.footprint, footprint) || !mayShareLocks(turn.state)
  // Never behind younger readers that share their lock: there may always be another one.
  return isLate(turn, work) && (mayWriteKeysOf(other.footprint, footprint) || !sharesLocks(turn.state))
}

/** Late ones go last. In an overloaded queue, each would otherwise start just before its deadline, and none would commit. */
const isLate = ({ now }: Turn, { call }: ClientTransaction): boolean =>
  call.due - now < (call.due - call.arrived) / 4

/** No two transactions have the same age: each would wait for the other. */
export const takeAge = ({ seen, transactions: duty }: NodeState): TransactionAge => ({
  since: seen.revision,
  coordinator: duty.coordinator,
  sequence: duty.nextAge++,
})

/** Conflicting transactions wait for it from now on, also between its tries. */
export function admit({ admitted }: TransactionDuty, work: ClientTransaction): void {
  if (!work.isAdmitted) admitted.push(work)
  work.isAdmitted = true
}

/** Returns those that waited for it, in the order in which they go on. */
export function dismiss(turn: Turn, work: ClientTransaction): ClientTransaction[] {
  const { admitted } = turn.state.transactions
  if (work.isAdmitted) admitted.splice(admitted.indexOf(work), 1)
  work.isAdmitted = false
  return work.waiters
    .splice(0)
    .sort((a, b) => Number(isLate(turn, a)) - Number(isLate(turn, b)) || compareAges(a.age, b.age))
}
