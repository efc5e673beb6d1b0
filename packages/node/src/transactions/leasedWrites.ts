import { decodeShardCommand, isOfSession, leasesOf, LIMITS, NO_LEASE, plainPut } from '@kvorum/model'
import type { ClientRequest, LeaseId, Op, Queue } from '@kvorum/model'
import { isHome } from '@kvorum/machine'
import {
  descriptorOf,
  footprintOf,
  footprintsConflict,
  footprintsOverlap,
  routeRanges,
} from '@kvorum/placement'
import { openCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { inOracleMode, leads, levelInUse, mayUse } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { dueOfStep } from './asking.js'
import { BORROWS_LEASES_FROM_LEVEL, forgetOldest, hasBorrowed, loanOf, type Loan } from './borrowedLeases.js'
import { begin, coordinate } from './coordinate.js'
import { after } from './later.js'
import { isRestricted } from './shares.js'

/**
 * A write that attaches keys of one shard to one lease, outside the lease's home:
 *
 *     the first that this node sees --> a transaction with the home, by which the shard borrows the lease
 *     later ones, and contended ones --> the shard's leader --> borrows the lease if need be --> one entry
 *                                                           --> if that fails, a transaction finds out why
 */
export interface LeasedWrites {
  /** In the writes of this node's clients. Only a hint that the shard has the lease. */
  readonly seen: Set<Loan>
  /** What this node's leaders are borrowing, with the writes that wait for it. */
  readonly waiting: Map<Loan, Call[]>
  /** Those of them that have not begun. */
  readonly queued: Queue<{ readonly group: Group; readonly lease: LeaseId }>
  /** A write waits only once. */
  readonly waited: WeakSet<Call>
}

/** All attempts of a session's write have to meet in one log. A restricted user's lease has to be checked in other shards. */
function borrowerIn(request: ClientRequest): { readonly op: Op; readonly lease: LeaseId } | null {
  if (request.kind !== 'write' || isOfSession(request.command) || isRestricted(request)) return null
  const command = plainPut(request.command) === null ? decodeShardCommand(request.command) : null
  if (command?.kind !== 'write') return null
  const [lease, other] = leasesOf(command.op)
  return lease === undefined || other !== undefined ? null : { op: command.op, lease }
}

/** Of a client's write that would be a transaction: whether it goes to its shard's leader instead. */
export function goesToBorrower(state: NodeState, { request }: Call): boolean {
  const parts =
    request.kind === 'write' && inOracleMode(state) ? routeRanges(state.shards, request.ranges) : []
  const borrower = parts.length === 1 ? borrowerIn(request) : null
  if (borrower === null) return false
  const { seen } = state.transactions.leasedWrites
  const loan = loanOf(parts[0]!.shard.group, borrower.lease)
  const paysOff = seen.has(loan) || isContended(state, borrower.op)
  forgetOldest(seen.add(loan))
  return paysOff && mayUse(state, BORROWS_LEASES_FROM_LEVEL)
}

/** Transactions on the same keys commit one at a time. Borrowing locks no keys. */
function isContended({ transactions }: NodeState, op: Op): boolean {
  const own = footprintOf(op)
  return transactions.admitted.some(
    ({ footprint }) =>
      footprint !== null && footprintsOverlap(footprint, own) && footprintsConflict(footprint, own),
  )
}

export const leaseToBorrow = ({ machine: { shard } }: Group, { request }: Call): LeaseId =>
  shard === null || isHome(shard) ? NO_LEASE : (borrowerIn(request)?.lease ?? NO_LEASE)

const mayBorrow = (state: NodeState): boolean => levelInUse(state) >= BORROWS_LEASES_FROM_LEVEL

export const lacksLease = (state: NodeState, group: Group, call: Call): boolean =>
  call.borrows !== NO_LEASE && !(mayBorrow(state) && hasBorrowed(state, group, call))

export function borrowLease(turn: Turn, group: Group, call: Call): void {
  const { state } = turn
  const { waiting, queued, waited } = state.transactions.leasedWrites
  // By a map that lacks the shard, the write may need no transaction, and would come straight back.
  if (!inOracleMode(state) || descriptorOf(state.shards, group.id) === undefined)
    return awaitLeader(turn, group, call)
  if (!mayBorrow(state) || waited.has(call)) return coordinate(turn, call)
  waited.add(call)
  const loan = loanOf(group.id, call.borrows)
  if (!waiting.has(loan)) {
    waiting.set(loan, [])
    queued.push({ group, lease: call.borrows })
  }
  waiting.get(loan)!.push(call)
  beginLoans(turn)
}

function beginLoans(turn: Turn): void {
  const { waiting, queued } = turn.state.transactions.leasedWrites
  while (queued.length > 0 && waiting.size - queued.length < LIMITS.leaseRequestsMax) {
    const { group, lease } = queued.shift()!
    const loan = loanOf(group.id, lease)
    const call = waiting.get(loan)!.find(({ done }) => !done)
    if (call !== undefined && leads(group)) beginLoan(turn, group, lease, call.request)
    else release(turn, loan)
  }
}

function beginLoan(turn: Turn, { id, range }: Group, lease: LeaseId, request: ClientRequest): void {
  const done = (later: Turn): void =>
    // By then the end of the transaction has been proposed.
    after(later, 1, next => {
      release(next, loanOf(id, lease))
      beginLoans(next)
    })
  const own = openCall(turn, { kind: 'own', done }, request, dueOfStep(turn))!
  begin(turn, own, {
    kind: 'lend',
    session: null,
    lease,
    home: turn.state.shards.shards[0]!.group,
    range: range!,
  })
}

function release({ state, routing }: Turn, loan: Loan): void {
  const { waiting } = state.transactions.leasedWrites
  for (const call of waiting.get(loan)!) routing.push(call)
  waiting.delete(loan)
}
