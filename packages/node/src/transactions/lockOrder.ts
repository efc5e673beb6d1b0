import {
  decodeShardCommand,
  encodeReply,
  type ClientRequest,
  type TransactionId,
  type TransactionPrepare,
} from '@kvorum/model'
import { compareAges, isPrepared, overlapAny } from '@kvorum/placement'
import { answerCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { oracleTerm } from '../state/headers.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { mustGiveWay, reservationOf, type Reservation } from './reservations.js'
import type { WaitingWrites } from './waitingWrites.js'

/**
 * Who goes on, and in which order, when the locks of a transaction are gone. A prepare is in the log a round trip earlier
 * than a put, which needs a revision: where transactions follow one another, the put would find it locked every time. So
 * it goes first, and prepares with locks in its way wait until it is applied; among themselves the oldest comes first.
 *
 * They wait only for a put that waits for nobody itself: not for one behind a transaction that may be waiting in another
 * shard, for it might wait for the prepare. Such a put has a reservation instead, and so has a prepare that waits: younger
 * prepares in their way die, as if the locks were taken already.
 */
export interface LockWait {
  readonly call: Call
  /** Null: a command that takes no locks. */
  readonly reservation: Reservation | null
  /** Not proposed again before these are over. */
  readonly behind: readonly TransactionId[]
}

/** A command of a transaction is to be proposed later: locks or puts are in its way, or the leader is not ready. */
export function waitForLocks(
  turn: Turn,
  group: Group,
  call: Call,
  behind: readonly TransactionId[] = [],
): void {
  const prepare = prepareIn(call.request)
  if (group.revisions === null) awaitLeader(turn, group, call)
  else group.lockWaits.push({ call, reservation: prepare && reservationOf(prepare), behind })
}

/** Answers a prepare that is in the way of a command that already waits. */
export function diesBehindWaiting(
  turn: Turn,
  group: Group,
  call: Call,
  { reservations }: WaitingWrites,
): boolean {
  const prepare = group.lockWaits.length + reservations.length === 0 ? null : prepareIn(call.request)
  if (prepare === null) return false
  const stops = (reservation: Reservation | null): boolean =>
    reservation !== null && mustGiveWay(turn.state, group, prepare, reservation)
  const dies =
    reservations.some(stops) || group.lockWaits.some(wait => !wait.call.done && stops(wait.reservation))
  if (dies) answerCall(turn, call, { revision: 0, term: oracleTerm(turn.state) }, DIES)
  return dies
}

const DIES = encodeReply({ kind: 'voted', vote: { kind: 'die' } })

/** Those whose locks are gone are proposed again, before what has come since. */
export function lockWaitsOver(state: NodeState, group: Group): void {
  if (group.lockWaits.length === 0 || group.revisions?.open !== true) return
  const waiting: LockWait[] = []
  const over: Call[] = []
  for (const wait of group.lockWaits) {
    if (wait.call.done) continue
    if (isBlocked(state, group, wait)) waiting.push(wait)
    else over.push(wait.call)
  }
  group.lockWaits = waiting
  group.proposing = [...oldestFirst(over), ...group.proposing]
}

/** Also by younger ones that got in while its entry was on the way. Each new entry would let in more of them. */
function isBlocked(state: NodeState, group: Group, { behind, reservation }: LockWait): boolean {
  const { transactions } = group.machine.revisions
  if (behind.some(id => isPrepared(transactions, id))) return true
  if (behind.length === 0 || reservation === null) return false
  return transactions.prepared.some(holder => mustGiveWay(state, group, holder, reservation))
}

/** Ends before them all. */
function oldestFirst(calls: readonly Call[]): Call[] {
  const aged = calls.map(call => ({ call, age: prepareIn(call.request)?.age }))
  return aged
    .sort(({ age: a }, { age: b }) =>
      a === undefined || b === undefined
        ? Number(a !== undefined) - Number(b !== undefined)
        : compareAges(a, b),
    )
    .map(({ call }) => call)
}

const prepareIn = (request: ClientRequest): TransactionPrepare | null => {
  const command = request.kind === 'transaction' ? decodeShardCommand(request.command) : null
  return command?.kind === 'prepare' ? command.prepare : null
}

/** What was prepared here waits for nobody any more, in no shard: its end is about to be proposed. */
export function endProposed({ stamping, machine }: Group, id: TransactionId): void {
  const { transactions } = machine.revisions
  if (!isPrepared(transactions, id)) return
  stamping.ending = [...stamping.ending, id]
  // Those that are over do no harm, and looking for them costs a search for each.
  if (stamping.ending.length > 2 * transactions.prepared.length)
    stamping.ending = stamping.ending.filter(other => isPrepared(transactions, other))
}

/** Whether the leader is ready for a command of a transaction, and no put comes first. */
export function mayBeProposed(group: Group, request: ClientRequest, { first }: WaitingWrites): boolean {
  if (group.revisions?.open !== true) return false
  return first.length === 0 || !overlapAny(prepareIn(request)?.locks ?? [], first)
}
