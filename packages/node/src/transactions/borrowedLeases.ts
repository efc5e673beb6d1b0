import { decodeShardCommand, decodeWork, leaseLocksOf, LIMITS, NO_LEASE, rangeCovers } from '@kvorum/model'
import type { GroupId, KeyRange, LeaseId, Level, ShardCommand, Term, TransactionWork } from '@kvorum/model'
import { leavesOf, planBranches } from '@kvorum/machine'
import { sameTransaction } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import type { Group, NodeState } from '../state/state.js'

/**
 * Once the home lists a shard for a lease, the lease cannot end without a prepare in that shard's log. So the shard's leader knows
 * that the lease exists until it proposes such a prepare, and need not ask again. This knowledge is not replicated, ends with the
 * leader's term, and may be forgotten at any time.
 */
export type BorrowedLeases = Map<Loan, Borrowed>

export const BORROWS_LEASES_FROM_LEVEL: Level = 10

interface Borrowed {
  readonly group: GroupId
  readonly term: Term
  /** All that the shard had then. The home may not know of keys that a merge has added since. */
  readonly range: KeyRange
}

/** Names a lease in a shard. */
export type Loan = `${number} ${bigint}`

export const loanOf = (group: GroupId, lease: LeaseId): Loan => `${group} ${lease}`

/** Whether the leader can vouch for the lease of the write, if it proposes it now. */
export function hasBorrowed({ transactions }: NodeState, group: Group, { request, borrows }: Call): boolean {
  if (request.kind !== 'write') return false
  const borrowed = transactions.borrowedLeases.get(loanOf(group.id, borrows))
  return borrowed?.term === group.ledTerm && request.ranges.every(keys => rangeCovers(borrowed.range, keys))
}

/** The leader proposes an end. The transaction's locks keep revocations out up to the first such entry, but not up to a copy. */
export function noteEnd(
  state: NodeState,
  group: Group,
  { id, outcome }: Extract<ShardCommand, { kind: 'end' }>,
): void {
  const held = group.machine.revisions.transactions.prepared.find(other => sameTransaction(other.id, id))
  if (outcome.kind !== 'commit' || held === undefined || held.leaseLocks.leases.length === 0) return
  if (group.stamping.ending.some(other => sameTransaction(other, id))) return
  const { borrowedLeases } = state.transactions
  const { range } = group.machine.shard!
  for (const lease of confirmedLeases(decodeWork(held.work), outcome.branches, range))
    borrowedLeases.set(loanOf(group.id, lease), { group: group.id, term: group.ledTerm, range })
  forgetOldest(borrowedLeases)
}

/** The leader proposes a prepare. */
export function notePrepare({ transactions }: NodeState, group: Group, bytes: Uint8Array): void {
  const command = transactions.borrowedLeases.size === 0 ? null : decodeShardCommand(bytes)
  if (command?.kind !== 'prepare') return
  const { leases, ends } = leaseLocksOf(command.prepare.work)
  if (ends) transactions.borrowedLeases.delete(loanOf(group.id, leases[0]!))
}

/** Those that exist, and for which the home now lists all of `range`. A branch that was not taken may name any lease. */
function confirmedLeases(work: TransactionWork, branches: readonly boolean[], range: KeyRange): LeaseId[] {
  if (work.kind === 'lend') return rangeCovers(work.range, range) ? [work.lease] : []
  if (work.kind !== 'attach' || !work.ranges.some(listed => rangeCovers(listed, range))) return []
  return leavesOf(planBranches(work.op, branches)).flatMap(({ op }) =>
    op.kind === 'put' && op.lease !== NO_LEASE ? [op.lease] : [],
  )
}

/** Revocations go to the next leader, so nothing else would remove these. One pass serves all leaderships that have just ended. */
export function forgetFormerLoans({ transactions, groups }: NodeState): void {
  if (!transactions.hasFormerLoans) return
  transactions.hasFormerLoans = false
  for (const [loan, { group, term }] of transactions.borrowedLeases)
    if (groups.get(group)?.ledTerm !== term) transactions.borrowedLeases.delete(loan)
}

/** Several at once, because a Map is slow to find its first entry after many deletions. */
export function forgetOldest(loans: BorrowedLeases | Set<Loan>): void {
  if (loans.size <= LIMITS.borrowedLeasesMax) return
  for (const loan of loans.keys()) {
    if (loans.size <= 0.95 * LIMITS.borrowedLeasesMax) return
    loans.delete(loan)
  }
}
