import type { TransactionAge } from '@kvorum/model'
import { compareAges, footprintsConflict, footprintsOverlap } from '@kvorum/placement'
import type { NodeState } from '../state/state.js'
import { mayShareLocks } from './sharedLocks.js'
import type { ClientTransaction, TransactionDuty } from './state.js'

/**
 * A transaction that needs the keys of an older one would die in the shards, which costs as many log entries as a commit. If this
 * node coordinates both, the younger one waits here instead, without locks. So only one per node contends for a hot key.
 *
 * This only saves work; the shards' locks keep transactions apart. Nothing waits for a younger transaction, so none starves. And
 * nothing waits for one that is itself waiting here, so a shard that is down does not hold up unrelated keys.
 */
export function waitsForOlder(state: NodeState, work: ClientTransaction): boolean {
  if (work.isAdmitted) return false
  const older = state.transactions.admitted.findLast(other => isInTheWay(state, other, work))
  older?.waiters.push(work)
  return older !== undefined
}

function isInTheWay(
  state: NodeState,
  other: ClientTransaction,
  { age, footprint }: ClientTransaction,
): boolean {
  if (other.footprint === null || footprint === null || other.call.done) return false
  if (!footprintsOverlap(other.footprint, footprint) || compareAges(other.age, age) > 0) return false
  return footprintsConflict(other.footprint, footprint) || !mayShareLocks(state)
}

/** No two transactions have the same age: each would wait for the other. */
export const takeAge = ({ seen, transactions: duty }: NodeState): TransactionAge => ({
  since: seen.revision,
  coordinator: duty.coordinator,
  sequence: duty.nextAge++,
})

/** Younger transactions wait for it from now on, also between its tries. */
export function admit({ admitted }: TransactionDuty, work: ClientTransaction): void {
  if (!work.isAdmitted) admitted.push(work)
  work.isAdmitted = true
}

/** Returns those that waited for it, oldest first. */
export function dismiss({ admitted }: TransactionDuty, work: ClientTransaction): ClientTransaction[] {
  if (work.isAdmitted) admitted.splice(admitted.indexOf(work), 1)
  work.isAdmitted = false
  return work.waiters.splice(0).sort((a, b) => compareAges(a.age, b.age))
}
