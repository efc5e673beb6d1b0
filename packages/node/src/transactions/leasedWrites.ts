import {
  decodeShardCommand,
  leasesOf,
  LIMITS,
  plainPut,
  type Queue,
  type LeaseId,
  type Op,
} from '@kvorum/model'
import { isHome } from '@kvorum/machine'
import { descriptorOf, footprintOf, footprintsConflict } from '@kvorum/placement'
import { NO_LEASES, openCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { inOracleMode, leads, levelInUse } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { dueOfStep } from './asking.js'
import { BORROWS_LEASES_FROM_LEVEL, hasBorrowed } from './borrowedLeases.js'
import { begin, coordinate } from './coordinate.js'
import { after } from './later.js'

/**
 * A write that attaches keys of one shard to leases, at the leader of that shard, which is not their home:
 *
 *     the leases are borrowed            --> one entry, like any other write
 *     otherwise                          --> a transaction with the home, which borrows them too
 *     ...unless its keys are contended   --> borrow the lease without locking any key, then one entry
 */
export interface LeaseRequests {
  /** Writes whose lease is to be borrowed. */
  readonly waiting: Queue<{ readonly group: Group; readonly call: Call }>
  running: number
  /** A write asks only once. If that fails, a transaction finds out what it means for the write. */
  readonly asked: WeakSet<Call>
}

export function leasesToBorrow({ machine: { shard } }: Group, call: Call): readonly LeaseId[] {
  const op = shard === null || isHome(shard) ? null : opOf(call)
  return op === null ? NO_LEASES : [...leasesOf(op)]
}

/** Null: it has no leases. */
function opOf({ request }: Call): Op | null {
  if (request.kind !== 'write' || plainPut(request.command) !== null) return null
  const command = decodeShardCommand(request.command)
  return command.kind === 'write' ? command.op : null
}

const mayBorrow = (state: NodeState): boolean => levelInUse(state) >= BORROWS_LEASES_FROM_LEVEL

export const lacksLeases = (state: NodeState, group: Group, call: Call): boolean =>
  call.borrows.length > 0 && !(mayBorrow(state) && hasBorrowed(state, group, call))

export function involveHome(turn: Turn, group: Group, call: Call): void {
  const { state } = turn
  const { waiting, asked } = state.transactions.leaseRequests
  // By a map that lacks the shard, the write may need no transaction, and would come straight back.
  if (!inOracleMode(state) || descriptorOf(state.shards, group.id) === undefined)
    awaitLeader(turn, group, call)
  else if (mayBorrow(state) && call.borrows.length === 1 && !asked.has(call) && isContended(state, call)) {
    asked.add(call)
    waiting.push({ group, call })
    requestLeases(turn)
  } else coordinate(turn, call)
}

/** Transactions on the same keys commit one at a time. */
function isContended({ transactions }: NodeState, call: Call): boolean {
  const own = footprintOf(opOf(call)!)
  return transactions.admitted.some(
    ({ footprint }) => footprint !== null && footprintsConflict(footprint, own),
  )
}

function requestLeases(turn: Turn): void {
  const requests = turn.state.transactions.leaseRequests
  while (requests.running < LIMITS.leaseRequestsMax && requests.waiting.length > 0) {
    const { group, call } = requests.waiting.shift()!
    if (!call.done && leads(group) && lacksLeases(turn.state, group, call)) requestLease(turn, group, call)
    else turn.routing.push(call)
  }
}

function requestLease(turn: Turn, { range }: Group, call: Call): void {
  const { transactions, shards } = turn.state
  const done = (later: Turn): void =>
    // By then the end of the transaction has been proposed.
    after(later, 1, next => {
      transactions.leaseRequests.running--
      next.routing.push(call)
      requestLeases(next)
    })
  transactions.leaseRequests.running++
  const own = openCall(turn, { kind: 'own', done }, call.request, dueOfStep(turn))!
  begin(turn, own, {
    kind: 'lend',
    session: null,
    lease: call.borrows[0]!,
    home: shards.shards[0]!.group,
    range: range!,
  })
}
