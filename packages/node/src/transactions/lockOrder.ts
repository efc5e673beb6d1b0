import {
  decodeShardCommand,
  encodeReply,
  type ClientRequest,
  type KeyRange,
  type TransactionId,
  type TransactionPrepare,
} from '@kvorum/model'
import {
  compareAges,
  isPrepared,
  locksOn,
  overlapAny,
  sameTransaction,
  type QueuedWrite,
} from '@kvorum/placement'
import { answerCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { oracleTerm } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'

/**
 * Who goes on, and in which order, when the locks of a transaction are gone. A prepare is in the log a round trip earlier
 * than a put, which needs a revision: where transactions follow one another, the put would find it locked every time. So
 * it goes first, and prepares with locks in its way wait until it is applied; among themselves the oldest comes first.
 *
 * They wait only for a put that waits for nobody itself: not for one behind a transaction that may be waiting in another
 * shard, for it might wait for the prepare. Behind that one they are refused or wait by age, when they are applied.
 *
 * Nobody passes an older prepare that waits: it would find the locks of the next younger one whenever its turn comes, and
 * those that it has in other shards would stop everybody meanwhile.
 */
export interface LockWait {
  readonly call: Call
  /** What it waits with; null: a command that takes no locks. */
  readonly prepare: TransactionPrepare | null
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
  if (group.revisions === null) awaitLeader(turn, group, call)
  else group.lockWaits.push({ call, prepare: prepareIn(call.request), behind })
}

/** A prepare that comes later than an older one that waits for some of the same keys: it gives up, as if that one had them. */
export function diesBehindWaiting(turn: Turn, group: Group, call: Call): boolean {
  const waiting = group.lockWaits.filter(wait => !wait.call.done)
  const prepare = waiting.length === 0 ? null : prepareIn(call.request)
  if (prepare === null) return false
  const dies = waiting.some(
    ({ prepare: other }) =>
      other !== null && compareAges(other.age, prepare.age) < 0 && overlapAny(other.locks, prepare.locks),
  )
  if (dies) answerCall(turn, call, { revision: 0, term: oracleTerm(turn.state) }, DIES)
  return dies
}

const DIES = encodeReply({ kind: 'voted', vote: { kind: 'die' } })

/** Those whose locks are gone are proposed again, before what has come since. */
export function lockWaitsOver(group: Group): void {
  if (group.lockWaits.length === 0 || group.revisions?.open !== true) return
  const { transactions } = group.machine.revisions
  const waiting: LockWait[] = []
  const over: Call[] = []
  for (const wait of group.lockWaits) {
    const { call, behind } = wait
    if (call.done) continue
    if (behind.some(id => isPrepared(transactions, id))) waiting.push(wait)
    else over.push(call)
  }
  group.lockWaits = waiting
  group.proposing = [...oldestFirst(over), ...group.proposing]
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

/** What is read and written by puts that have waited for locks, and wait for nobody any more. */
export function firstInLine({ revisions, stamping, machine }: Group): readonly KeyRange[] {
  if (revisions === null) return []
  const { transactions } = machine.revisions
  const isEnding = (id: TransactionId): boolean => stamping.ending.some(other => sameTransaction(other, id))
  const isNext = ({ ranges, behind = [] }: QueuedWrite): boolean =>
    locksOn(transactions, ranges).every(({ id }) => isEnding(id)) &&
    behind.every(id => isEnding(id) || !isPrepared(transactions, id))
  const hasWaited = ({ write }: Pick<QueuedWrite, 'write'>): boolean => {
    const call = stamping.writes.get(write)
    return call !== undefined && call.metLock && !call.done
  }
  const onTheirWay = [...revisions.asks.flatMap(({ writes }) => writes), ...revisions.pending]
  return [...onTheirWay.filter(hasWaited), ...revisions.queued.filter(hasWaited).filter(isNext)].flatMap(
    ({ ranges }) => ranges,
  )
}

/** Whether the leader is ready for a command of a transaction, and no put comes first. */
export function mayBeProposed(group: Group, request: ClientRequest, first: readonly KeyRange[]): boolean {
  if (group.revisions?.open !== true) return false
  return first.length === 0 || !overlapAny(prepareIn(request)?.locks ?? [], first)
}
