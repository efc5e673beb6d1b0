import {
  assert,
  commandHeader,
  decodeReply,
  decodeShardCommand,
  encodeReply,
  encodeShardCommand,
  encodeWork,
  LIMITS,
  NO_HEADER,
  refuse,
  type ClientResult,
  type CommandHeader,
  type ErrorCode,
  type GroupId,
  type KeptReply,
  type KeyRange,
  type KvError,
  type Reply,
  type Revision,
  type TransactionVote,
} from '@kvorum/model'
import { chooseBranches, hasDuplicateKey, refusalOf } from '@kvorum/machine'
import {
  beginTransaction,
  endArrived,
  footprintOf,
  giveUp,
  recordArrived,
  revisionArrived,
  voteArrived,
  type Coordinator,
  type CoordinatorOrder,
} from '@kvorum/placement'
import { answerCall, failCall, finishCall, type Call } from '../calls/calls.js'
import { oracleTerm } from '../state/headers.js'
import type { Turn } from '../state/state.js'
import { admit, dismiss, takeAge, waitsInQueue } from './admission.js'
import { answerToKeep, asksForData, isKept, replyTo } from './answers.js'
import { ask, askShard, dueOfStep, endedIn } from './asking.js'
import { after, runDue } from './later.js'
import { confirmCheckingShards, leasesToCheck } from './leaseRights.js'
import { mayGoOn } from './revoking.js'
import { sharesOf, type Share } from './shares.js'
import { isSilence, noteSilence, waitsForShard } from './silentShards.js'
import type { ClientTransaction, Running, RunningPart, Task } from './state.js'

/**
 * An operation over several shards, coordinated by the node that the client asked. The rules are placement's; here are
 * the calls that they order.
 *
 *     client's call --> prepare in all shards --> revision from the oracle --> what it answers is read, under the locks
 *          ^                  | a lock of an older one, a shard that moved        |
 *          |                  v                                                   v
 *          +-- answer     abort, and another try under the old age      commit in the primary --> answer, the others
 */
export function coordinate(turn: Turn, call: Call): void {
  const { request } = call
  const command = request.kind === 'write' ? decodeShardCommand(request.command) : null
  if (request.kind !== 'write' || command?.kind !== 'write') {
    failCall(turn, call, 'crossShard')
    return
  }
  // The edge has checked that; two changes of a key at one revision would overwrite each other's rows.
  if (command.op.kind === 'txn' && hasDuplicateKey(command.op)) {
    failCall(turn, call, 'duplicateKey')
    return
  }
  begin(turn, call, { kind: 'op', op: command.op, session: commandHeader(request.command).session })
}

export function begin(turn: Turn, call: Call, task: Task): void {
  const age = takeAge(turn.state)
  const footprint = task.kind === 'op' ? footprintOf(task.op) : null
  const keyBits = footprint?.touched.bits ?? 0
  tryOnce(turn, {
    call,
    task,
    age,
    footprint,
    keyBits,
    tries: 0,
    leaseRanges: [],
    isAdmitted: false,
    waiters: [],
  })
}

/** Afterwards the client's call has ended, is waiting, or has a try under way. */
function tryOnce(turn: Turn, work: ClientTransaction): void {
  const { state } = turn
  const { transactions: duty } = state
  const { call, task } = work
  if (call.done || !mayGoOn(turn, call, task) || waitsInQueue(turn, work)) return
  if (duty.running.length >= LIMITS.transactionsMax) {
    failCall(turn, call, 'tooManyRequests')
    return
  }
  const shares = sharesOf(state, work)
  // The shard has been merged into the home, and has nothing to borrow.
  if (shares === 'later' && task.kind === 'lend' && task.session === null)
    return failCall(turn, call, 'staleRoute')
  if (shares === 'later') {
    after(turn, RETRY_MS, later => {
      tryOnce(later, work)
    })
    return
  }
  if (shares.length < 2) {
    // The shards of an earlier map, or of none: it goes its plain way.
    turn.routing.push(call)
    makeWay(turn, work)
    return
  }
  if (waitsForShard(turn, work, shares)) return makeWay(turn, work)
  admit(duty, work)
  startTry(turn, work, shares)
}

/** Those that waited for it go on. */
function makeWay(turn: Turn, work: ClientTransaction): void {
  for (const waiter of dismiss(turn, work)) tryOnce(turn, waiter)
}

/** A transaction whose shard does not answer holds up no others. */
function stepEnded(turn: Turn, { work }: Running, group: GroupId, result: ClientResult): void {
  if (!isSilence(result)) return
  noteSilence(turn, group, tryOnce)
  makeWay(turn, work)
}

function startTry(turn: Turn, work: ClientTransaction, shares: readonly Share[]): void {
  const { transactions: duty } = turn.state
  const id = { coordinator: duty.coordinator, sequence: duty.nextSequence++ }
  work.tries++
  const { age, call } = work
  const participants = shares.map(({ group }) => group)
  const [primary] = participants
  const endedBelow = (duty.running[0]?.coordinator.id ?? id).sequence
  const header = { ...NO_HEADER, ...authorityOf(call) }
  const parts = shares.map(({ group, locks, work: share }): [GroupId, RunningPart] => {
    const bytes = encodeWork(share)
    const prepare = { id, age, primary: primary!, participants, locks, work: bytes }
    const encoded = encodeShardCommand({ kind: 'prepare', prepare, after: 0, endedBelow }, header)
    return [group, newPart(group, locks, encoded, bytes)]
  })
  const order = work.task.kind === 'revoke' ? 'primaryFirst' : 'together'
  const { coordinator, orders } = beginTransaction(id, age, participants, order)
  const running: Running = {
    work,
    map: turn.state.shards,
    coordinator,
    parts: new Map(parts),
    since: turn.now,
    chosen: null,
    refused: null,
    known: null,
    answered: false,
  }
  duty.running.push(running)
  carryOut(turn, running, orders)
}

const newPart = (
  group: GroupId,
  ranges: readonly KeyRange[],
  prepare: Uint8Array,
  work: Uint8Array,
): RunningPart => ({
  group,
  ranges,
  prepare,
  work,
  judgement: null,
  index: 0,
  answers: null,
})

export function authorityOf({ request }: Call): Partial<CommandHeader> {
  const { authority } = request
  if (authority === undefined) return {}
  return authority.writable === null
    ? { authRevision: authority.fence }
    : { authRevision: authority.fence, writable: authority.writable }
}

/** Everything that the rules answer to what has happened. */
function advance(
  turn: Turn,
  running: Running,
  step: { readonly coordinator: Coordinator; readonly orders: readonly CoordinatorOrder[] },
): void {
  running.coordinator = step.coordinator
  carryOut(turn, running, step.orders)
  if (running.coordinator.phase.kind === 'over') dropped(turn, running)
  // After the ends were sent, so that the next prepares find the keys free.
  if (running.work.call.done || running.refused !== null) makeWay(turn, running.work)
}

function carryOut(turn: Turn, running: Running, orders: readonly CoordinatorOrder[]): void {
  const { id } = running.coordinator
  for (const order of orders) {
    switch (order.kind) {
      case 'prepare':
        prepare(turn, running, order.group)
        break
      case 'askRevision':
        allPrepared(turn, running)
        break
      case 'decide':
        if (order.outcome.kind === 'commit') running.work.call.mayHaveEffect = true
        decide(
          turn,
          running,
          encodeShardCommand({
            kind: 'decide',
            id,
            outcome: order.outcome,
            ...answerToKeep(running, order.outcome),
          }),
        )
        break
      case 'answer':
        answer(turn, running, order.outcome.kind === 'commit')
        break
      case 'end':
        end(turn, running, order.group, encodeShardCommand({ kind: 'end', id, outcome: order.outcome }))
        break
      case 'forget':
        askShard(turn, order.group, encodeShardCommand({ kind: 'forget', id }), () => undefined)
    }
  }
}

function prepare(turn: Turn, running: Running, group: GroupId): void {
  const part = running.parts.get(group)
  assert(part !== undefined, () => `group ${group} is not part of the transaction`)
  const { call, task } = running.work
  // A lease whose time is up by this leader's clock may have been kept alive by the next one.
  const term = task.kind === 'revoke' && call.origin.kind === 'self' ? task.term : undefined
  const request = { kind: 'transaction', group, command: part.prepare } as const
  const bound = task.kind === 'revoke' && group === task.home && term !== undefined
  ask(turn, group, bound ? { ...request, term } : request, (later, result) => {
    stepEnded(later, running, group, result)
    const reply = result.ok ? decodeReply(result.value.body) : null
    if (reply?.kind === 'voted') voted(later, running, part, reply.vote)
    else refused(later, running, result.ok ? refuse('internal').error : result.error)
  })
}

function voted(turn: Turn, running: Running, part: RunningPart, vote: TransactionVote): void {
  if (vote.kind === 'answered') {
    running.known ??= vote.reply
    advance(turn, running, giveUp(running.coordinator))
    return
  }
  if (vote.kind === 'prepared') {
    part.judgement = vote.judgement
    part.index = vote.index
  }
  advance(turn, running, voteArrived(running.coordinator, part.group, vote))
}

/** A shard refuses the transaction, or cannot be reached: no commit has been sent, so there will be none. */
function refused(turn: Turn, running: Running, error: KvError): void {
  const step = giveUp(running.coordinator)
  if (step.orders.length === 0) return
  running.refused ??= { ...error, outcome: 'notApplied' }
  advance(turn, running, step)
}

function allPrepared(turn: Turn, running: Running): void {
  if (leasesToCheck(running.work).length === 0) return askRevision(turn, running)
  confirmCheckingShards(turn, running, (later, error) => {
    if (error === null) askRevision(later, running)
    else refused(later, running, error)
  })
}

/** A question that fails is asked again for a while: an abort would be more work for shards that may be slow already. */
function askRevision(turn: Turn, running: Running, until = dueOfStep(turn)): void {
  if (running.coordinator.phase.kind !== 'asking') return
  turn.state.asks.waiting.push({
    count: 1,
    done: (later, revision) => {
      if (revision !== null) choose(later, running, revision)
      else if (later.now < until) after(later, RETRY_MS, now => askRevision(now, running, until))
      else refused(later, running, refuse('timeout').error)
    },
  })
}

/** The place in the order is known: what the operation does, and whether it may. */
function choose(turn: Turn, running: Running, revision: Revision): void {
  if (running.coordinator.phase.kind !== 'asking') return
  const { task } = running.work
  if (task.kind !== 'op') {
    running.chosen = { branches: [], revision }
    commit(turn, running)
    return
  }
  const { op } = task
  const judgements = [...running.parts.values()].map(({ judgement }) => judgement!)
  const branches = chooseBranches(op, judgements)
  const error = refusalOf(op, branches, judgements, revision - 1)
  if (error !== null) {
    refused(turn, running, error)
    return
  }
  running.chosen = { branches, revision }
  if (!asksForData(op)) {
    commit(turn, running)
    return
  }
  for (const part of running.parts.values()) readPart(turn, running, part)
}

/**
 * Before the decision, under the locks: an answer that cannot be given is a reason not to commit. A shard that was split
 * since it prepared has only a part of the keys: the transaction is tried again by the new map.
 */
function readPart(turn: Turn, running: Running, part: RunningPart): void {
  const { chosen } = running
  assert(chosen !== null, () => 'a transaction reads without a revision')
  const { group, index, work, ranges } = part
  ask(turn, group, { kind: 'transactionRead', group, index, work, ranges, ...chosen }, (later, result) => {
    const reply = result.ok ? decodeReply(result.value.body) : null
    if (reply?.kind !== 'part') {
      refused(later, running, result.ok ? refuse('internal').error : result.error)
      return
    }
    part.answers = reply.answers
    if ([...running.parts.values()].some(({ answers }) => answers === null)) return
    commit(later, running)
  })
}

/** A call that was canceled earlier in this turn has been told that it had no effect. */
function commit(turn: Turn, running: Running): void {
  const { work, coordinator, chosen } = running
  if (work.call.done) refused(turn, running, refuse('canceled').error)
  else advance(turn, running, revisionArrived(coordinator, chosen!.revision, chosen!.branches))
}

/**
 * A commit is sent until there is a record. An abort needs none, because only the coordinator commits: if the primary is silent,
 * the other shards are unlocked all the same.
 */
function decide(turn: Turn, running: Running, command: Uint8Array): void {
  const { primary } = running.coordinator
  askShard(turn, primary, command, (later, result) => {
    stepEnded(later, running, primary, result)
    const reply = endedIn(result)
    if (isSilence(result) && isAborting(running.coordinator)) {
      advance(later, running, recordArrived(running.coordinator, null, []))
      keepSending(later, primary, command)
    } else if (reply === null) after(later, RETRY_MS, now => decide(now, running, command))
    else advance(later, running, recordArrived(running.coordinator, reply.outcome, reply.heirs))
    if (reply?.outcome === null) recordGone(later, running)
  })
}

/** So that the primary's own locks go as soon as it is back. Its leader finishes the record (orphans.ts). */
function keepSending(turn: Turn, primary: GroupId, abort: Uint8Array): void {
  after(turn, RETRY_MS, now =>
    askShard(now, primary, abort, (later, result) => {
      if (isSilence(result)) keepSending(later, primary, abort)
    }),
  )
}

const isAborting = ({ phase }: Coordinator): boolean =>
  phase.kind === 'deciding' && phase.outcome.kind === 'abort'

/** The primary has finished the transaction by itself, and forgotten how. After a commit, another try could carry it out twice. */
function recordGone(turn: Turn, running: Running): void {
  const { call, task } = running.work
  const mayRepeat = !call.mayHaveEffect || task.kind === 'lend'
  if (mayRepeat) answer(turn, running, false)
  else failCall(turn, call, 'timeout', 'unknown')
}

function end(turn: Turn, running: Running, group: GroupId, command: Uint8Array): void {
  askShard(turn, group, command, (later, result) => {
    stepEnded(later, running, group, result)
    const reply = endedIn(result)
    if (reply !== null) advance(later, running, endArrived(running.coordinator, group, reply.heirs))
    // The shards' leaders finish it (orphans.ts).
    else if (later.now - running.since > GIVEN_UP_MS) dropped(later, running)
    else after(later, RETRY_MS, now => end(now, running, group, command))
  })
}

function dropped(turn: Turn, running: Running): void {
  const { running: all } = turn.state.transactions
  const at = all.indexOf(running)
  if (at >= 0) all.splice(at, 1)
}

/** It is decided: committed, refused for good, or to be tried again. */
function answer(turn: Turn, running: Running, committed: boolean): void {
  if (running.answered) return
  running.answered = true
  const { work, chosen, refused: error } = running
  const { call, task } = work
  if (call.done) return
  if (committed) {
    assert(chosen !== null, () => 'a transaction commits without a revision')
    const { branches, revision } = chosen
    const reply = task.kind !== 'op' ? DONE : replyTo(task.op, running.parts, branches, revision)
    answerCall(turn, call, { revision, term: oracleTerm(turn.state) }, encodeReply(reply))
    return
  }
  call.mayHaveEffect = false
  if (running.known !== null) {
    answerAsKept(turn, call, running.known)
    return
  }
  // What judges the write of a session is told when its home has kept it, and says so.
  if (error !== null && !RETRIED.has(error.code) && !isKept(task, error)) {
    finishCall(turn, call, { ok: false, error })
    return
  }
  tryAgain(turn, running)
}

export function answerAsKept(turn: Turn, call: Call, { revision, result }: KeptReply): void {
  if (result.ok) answerCall(turn, call, { revision, term: oracleTerm(turn.state) }, result.value)
  else finishCall(turn, call, result)
}

/** Not before all shards have ended this try: a slow one would get more of them than it can carry out. */
function tryAgain(turn: Turn, running: Running): void {
  const { work } = running
  after(turn, Math.min(RETRY_MS_MAX, 2 ** work.tries), later => {
    if (!work.call.done && later.state.transactions.running.includes(running)) tryAgain(later, running)
    else tryOnce(later, work)
  })
}

const DONE: Reply = { kind: 'done' }

/** What says only "not here, not now". */
const RETRIED: ReadonlySet<ErrorCode> = new Set([
  'staleRoute',
  'shardBusy',
  'notLeader',
  'leaderChanged',
  'noLeader',
  'stopped',
  'timeout',
  'timeoutLeaderFailure',
  'timeoutConnectionLost',
])
const RETRY_MS = 50
const RETRY_MS_MAX = 100
/** Ends that nobody has confirmed by then are left to the primary. */
const GIVEN_UP_MS = 10_000

/** What waited long enough goes on, and what nobody waits for any more is given up while it can be. */
export function driveTransactions(turn: Turn): void {
  const { transactions: duty } = turn.state
  if (duty.waiting.length + duty.running.length + duty.admitted.length === 0) return
  runDue(turn)
  for (const running of duty.running)
    if (!running.answered && running.work.call.done) refused(turn, running, refuse('canceled').error)
  for (const work of duty.admitted.filter(({ call }) => call.done)) makeWay(turn, work)
}
