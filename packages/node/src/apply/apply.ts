import {
  assert,
  encodeReply,
  LIMITS,
  ok,
  type AuthState,
  type Entry,
  type Reply,
  type Result,
  type Revision,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import {
  overlayBytes,
  overlayPut,
  isLong,
  keepRows,
  keysSnapshot,
  showCommand,
  type Applied,
  type Step,
} from '@kvorum/machine'
import {
  applyMetaCommand,
  authWrites,
  decodeMetaCommand,
  encodeMetaState,
  META_ROW,
  metaAuthRevision,
} from '@kvorum/placement'
import { committedEntries, decodeConfig } from '@kvorum/raft'
import { answerCall, failCall, type Call } from '../calls/calls.js'
import { callMoved } from '../calls/moved.js'
import { mapApplied } from '../calls/routing.js'
import { enterApply } from '../calls/stages.js'
import { stepGroup } from '../consensus/consensus.js'
import { hiddenCommand, lookForPublication, mayShow, proposePublication } from '../consensus/longCommands.js'
import { armLeases, leaseApplied } from '../leases/leases.js'
import { rosterApplied } from '../members/roster.js'
import { serveReads } from '../reads/reads.js'
import { splitHere } from '../replicas/splitHere.js'
import { answerWhenFenced } from '../requests/authChanges.js'
import { placeCall } from '../requests/dispatch.js'
import { noticeNoSpace } from '../requests/guard.js'
import { refuseWrite, tellRefused } from '../requests/spaceRefusals.js'
import { driveSwitch } from '../revisions/denseSwitch.js'
import { revisionEntryApplied, splitEntryApplied, writeAgain } from '../revisions/leaderRevisions.js'
import { oracleEntryApplied } from '../revisions/oracle.js'
import { readEntries, releaseBatch, resetApplying, type Pending, type Readable } from '../state/applying.js'
import { keepFoundings } from '../state/groupMachine.js'
import { oracleTerm } from '../state/headers.js'
import { leads, levelOf } from '../state/membership.js'
import { fatal, hurryDuties, note, type Group, type NodeState, type Turn } from '../state/state.js'
import { runTask, type Work } from '../store/tasks.js'
import { isTransactional } from '../transactions/entries.js'
import { answerFence, fenceHere, releaseFences } from '../transactions/fencing.js'
import { waitForLocks } from '../transactions/lockOrder.js'
import { answerAlarm, recheckAlarms } from '../requests/alarmChanges.js'
import { alarmsChanged, logAlarmChanges } from '../upkeep/alarms.js'
import { noteEnd, noteWrite } from '../watch/recentWrites.js'
import { publish } from '../watch/publish.js'
import { nextWindow, windowFetched } from './fetchWindow.js'
import { joinNeeds } from './jointNeed.js'
import { earlierProposalsLost, proposalLost } from './lostProposal.js'
import { applyPut } from './putApply.js'
import { applyShardEntry, needsRevision, NOTHING_CAME, type ShardOutcome } from './shardApply.js'
import { noticeSlowApply } from './slowApply.js'
import { applyTransactionEntry } from './transactionApply.js'
import { absorbHere, frozenRight } from '../replicas/absorbHere.js'
import { countCorrected } from '../shards/measuring.js'
import { freezeApplied, resumeMerge } from '../shards/merging.js'
import { absorbing } from './mergeApply.js'

/**
 * Applying committed entries without waiting in the turn: the rows that a batch of entries will look at are
 * fetched at once, then the entries are applied in order, over what was fetched and what earlier ones wrote. A
 * command that needs more than was foreseen goes on page by page; the entries behind it wait.
 */

/**
 * What an entry takes of the bytes that one turn may apply, over all groups, besides its own: an operation takes some
 * 10 to 20 microseconds. Operations are not counted, but every one of them takes up bytes of its entry.
 */
const ENTRY_CHARGE_BYTES = 512
const chargeOf = (entry: Entry): number => ENTRY_CHARGE_BYTES + entry.data.length

/** The same for each user, role or token: a change of one copies all of its kind, and compares them. */
const AUTH_RECORD_CHARGE_BYTES = 8
const authChargeOf = (before: AuthState, { users, roles, tokens }: AuthState): number =>
  AUTH_RECORD_CHARGE_BYTES *
  ((users === before.users ? 0 : users.size) +
    (roles === before.roles ? 0 : roles.size) +
    (tokens === before.tokens ? 0 : tokens.size))

/** The same for each shard: a change of one copies the whole map, or the places of all. */
const SHARD_CHARGE_BYTES = 8

/** A small entry can have a large reply, such as a transaction that reads. Copying bytes is much cheaper than applying them. */
const replyChargeOf = ({ result }: Applied): number =>
  result.ok && result.value.length >= LIMITS.largeReadBytes ? result.value.length / 16 : 0

/** It waits for the store: applying on would only move the queue into memory. */
const isOverlayFull = ({ overlay, options }: NodeState): boolean =>
  overlayBytes(overlay) > options.limits.overlayBytesMax

/** Takes up the next batch if there is one, and applies as much as one turn may. */
export function driveApply(turn: Turn, group: Group): void {
  const { raft, machine, applying } = group
  if (raft === null || applying.waiting || machine.installing || group.quarantined !== null) return
  if (isOverlayFull(turn.state)) return
  if (applying.at < applying.batch.length) {
    applyOn(turn, group)
    return
  }
  const { limits } = turn.state.options
  const entries = committedEntries(raft, limits.applyBytesMax)
  if (entries.length === 0) {
    // The next ones are only on disk: raft has to be asked what to read, in this turn.
    if (raft.fetch.applyWants && raft.dirty) turn.touched.add(group)
    return
  }
  const { batch, unread } = readEntries(group.machine.kind, entries, levelOf(turn.state))
  if (unread !== null && batch.length === 0) {
    stopAtUnknown(turn, group, unread)
    return
  }
  applying.batch = batch
  applying.at = 0
  applying.fetchedTo = 0
  applying.smallRows = 0
  applying.scannedAt = Infinity
  applying.since = turn.now
  enterApply(turn, group, applying.batch)
  applyOn(turn, group)
}

/** Puts whose keys are in memory need no fetch; what comes behind the first other entry has one together. */
function applyOn(turn: Turn, group: Group): void {
  const { applying } = group
  if (applying.at >= applying.fetchedTo) {
    while (applying.at < applying.batch.length && turn.applyBytesLeft > 0 && putNext(turn, group));
    if (applying.at < applying.batch.length && turn.applyBytesLeft > 0) {
      fetchBatch(turn, group)
      return
    }
  }
  applyBatch(turn, group)
}

/** Whether the next entry was a put that could be carried out at once. */
function putNext(turn: Turn, group: Group): boolean {
  const { applying } = group
  const pending = applying.batch[applying.at]!
  if (pending.put === null || !applyPut(turn, group, pending.entry, pending.put)) return false
  turn.applyBytesLeft -= chargeOf(pending.entry)
  noticeSlowApply(turn, group, pending, applying.since)
  pending.prefetched = null
  applying.at++
  return true
}

/** A later release made it: whoever skipped it would have another state than the others. */
function stopAtUnknown(turn: Turn, group: Group, { entry, problem }: NonNullable<Readable['unread']>): void {
  const where = `group ${group.id}, entry ${entry.index}: ${problem}`
  fatal(
    turn,
    `This member is stopping: its release does not support a command in the log (${where}). Its data is unchanged. Start it with the release that the other members run, or a later one.`,
  )
}

function fetchBatch(turn: Turn, group: Group): void {
  const { applying } = group
  const { overlay } = turn.state
  const needs = nextWindow(turn.state, group)
  applying.fetchedTo = applying.at + needs.length
  const rest = applying.batch.slice(applying.at, applying.fetchedTo)
  const { need, share } = joinNeeds(needs)
  if (need.gets.length === 0 && need.scans.length === 0) {
    applyBatch(turn, group)
    return
  }
  const snapshot = keysSnapshot(overlay)
  if (needs.reduce((sum, { scans }) => sum + scans.length, 0) > 1) applying.scannedAt = turn.state.nextId
  applying.waiting = true
  runTask(
    turn,
    applyingWork(group, {
      step: fetchOnce(need, answer => keepRows(overlay, turn.state.options.checksum, need, answer)),
      done: (later, answer) => {
        windowFetched(later.state, group, needs, answer)
        for (const [at, own] of share(answer).entries())
          rest[at]!.prefetched = { need: needs[at]!, answer: own, overlay: snapshot }
        applying.waiting = false
        applyBatch(later, group)
      },
    }),
  )
}

/** `look` sees the answer before anybody else, and may find it damaged. */
function* fetchOnce(
  need: StoreNeed,
  look: (answer: StoreAnswer) => void,
): Generator<StoreNeed, StoreAnswer, StoreAnswer> {
  const answer = yield need
  look(answer)
  return answer
}

/** What the store work of applying has in common: it ends without a trace when the group's state is dropped. */
const applyingWork = <Value>(
  group: Group,
  { step, done }: Pick<Work<Value>, 'step' | 'done'>,
): Work<Value> => ({
  group: group.id,
  view: null,
  step,
  done,
  failed: () => resetApplying(group.applying),
  // A command that has begun to be a long one lets reads go on.
  paused: later => {
    if (hiddenCommand(group) !== null) later.touched.add(group)
  },
  holdsLayers: true,
})

function applyBatch(turn: Turn, group: Group): void {
  const { applying, machine } = group
  const before = machine.applied
  while (applying.at < applying.batch.length) {
    if (isOverlayFull(turn.state)) break
    if (turn.applyBytesLeft <= 0 || applying.at >= applying.fetchedTo) {
      turn.out.again = true
      turn.state.unsettled.add(group)
      break
    }
    if (putNext(turn, group)) continue
    const pending = applying.batch[applying.at]!
    if (waitsForRight(turn, group, pending)) break
    turn.applyBytesLeft -= chargeOf(pending.entry)
    if (applying.at > 0) applying.since = turn.now
    const begun = beginEntry(turn, group, pending)
    if ('kind' in begun) {
      noticeSlowApply(turn, group, pending, applying.since)
      entryWorked(turn, group, pending, begun)
    } else if (!runEntry(turn, group, pending, begun)) break
  }
  // The row lists all shards, so it is written once for all entries. None of them waits: nobody sees the rows in between.
  if (machine.meta !== null && machine.applied > before)
    overlayPut(turn.state.overlay, { key: META_ROW, value: encodeMetaState(machine.meta) })
  batchApplied(turn, group)
}

/** Whether the entry is done. If it is not, it goes on in a later turn, and takes the rest of the batch with it. */
function runEntry(turn: Turn, group: Group, pending: Pending, step: Step<ShardOutcome>): boolean {
  const { applying } = group
  const progress = { inLoop: true, done: false }
  applying.waiting = true
  const done = (later: Turn, outcome: ShardOutcome): void => {
    noticeSlowApply(later, group, pending, applying.since)
    const isHidden = outcome.kind === 'worked' && isLong(outcome.worked)
    const hidden = isHidden ? hiddenCommand(group) : null
    if (hidden !== null && isHidden) {
      // Nothing behind it is applied before it is shown; `driveHidden` goes on from here.
      hidden.worked = outcome.worked
      hidden.workedAt = later.now
      later.touched.add(group)
      return
    }
    entryWorked(later, group, pending, outcome)
    progress.done = true
    if (!progress.inLoop) applyBatch(later, group)
  }
  runTask(turn, applyingWork(group, { step, done }))
  progress.inLoop = false
  return progress.done
}

function waitsForRight(turn: Turn, group: Group, pending: Pending): boolean {
  const command = absorbing(group.machine, pending)
  if (command === null) return false
  pending.right = frozenRight(turn, group, command)
  return pending.right === null
}

/** A long command that is not shown yet: reads go on before it, and it is shown when the log says so. */
export function driveHidden(turn: Turn, group: Group): void {
  const hidden = hiddenCommand(group)
  if (hidden === null || group.quarantined !== null) return
  // The next batch has to record that the store holds a part of a command.
  turn.state.flushing.dirty.add(group)
  lookForPublication(turn, group, hidden)
  if (mayShow(hidden)) {
    const { applying } = group
    applying.hidden = null
    entryWorked(turn, group, applying.batch[applying.at]!, { kind: 'worked', worked: hidden.worked! })
    applyBatch(turn, group)
    return
  }
  proposePublication(turn, group, hidden)
  serveReads(turn, group)
}

/** Tells everybody who waits for the state machine to get somewhere. */
function batchApplied(turn: Turn, group: Group): void {
  const { raft, machine } = group
  releaseBatch(group.applying)
  turn.state.flushing.dirty.add(group)
  if (raft === null || raft.applied >= machine.applied) return
  stepGroup(turn, group, { kind: 'applied', index: machine.applied })
  serveReads(turn, group)
  resumeMerge(turn, group)
}

function beginEntry(turn: Turn, group: Group, pending: Pending): ShardOutcome | Step<ShardOutcome> {
  const { entry, command } = pending
  const { machine } = group
  assert(
    entry.index === machine.applied + 1,
    () => `entry ${entry.index} does not follow the applied entry ${machine.applied}`,
  )
  // The meta group's commands are small, and have no effect before `entryWorked`.
  if (machine.meta !== null) return NOTHING_CAME
  // `applyShardEntry` does the same, but as a generator.
  if (command !== null && isTransactional(command))
    return applyTransactionEntry(machine, turn.state.overlay, pending, command)
  return applyShardEntry(machine, turn.state.overlay, pending)
}

/** The entry's work is done and may be seen. */
function entryWorked(turn: Turn, group: Group, pending: Pending, outcome: ShardOutcome): void {
  const { applying, machine } = group
  applying.waiting = false
  applying.at++
  pending.prefetched = null
  const meta = machine.meta === null ? null : applyToMeta(turn, group, pending.entry)
  const applied = shownOf(outcome) ?? meta
  if (applied !== null) turn.applyBytesLeft -= replyChargeOf(applied)
  const right = outcome.kind === 'split' ? outcome.right : null
  if (right !== null) splitHere(turn, group, pending.entry.index, right)
  if (pending.right !== null) absorbHere(turn, group, pending.right.group)
  entryApplied(turn, group, pending, applied, outcome)
}

function shownOf(outcome: ShardOutcome): Applied | null {
  if (outcome.kind === 'worked') return showCommand(outcome.worked)
  return outcome.kind === 'split' || outcome.kind === 'merge' ? outcome.applied : null
}

function applyToMeta(turn: Turn, group: Group, entry: Entry): Applied {
  const meta = group.machine.meta!
  meta.applied = entry.index
  meta.appliedTerm = entry.term
  if (entry.kind === 'config') {
    meta.config = entry.data
    meta.configIndex = entry.index
  }
  const { shards: map, placement, auth, level, alarms } = meta
  const command = entry.kind === 'normal' ? decodeMetaCommand(entry.data) : null
  const outcome = command === null ? DONE : applyMetaCommand(meta, command, metaAuthRevision(entry.data))
  oracleEntryApplied(turn, group, entry, command)
  if (meta.shards !== map) {
    keepFoundings(turn.state)
    mapApplied(turn.state, meta.shards)
  }
  rosterApplied(turn, meta)
  if (command?.kind === 'finishMerge') hurryDuties(turn)
  if (command?.kind === 'finishSplit' && turn.state.unplaced.length > 0) hurryDuties(turn)
  for (const write of authWrites(auth, meta.auth)) overlayPut(turn.state.overlay, write)
  turn.applyBytesLeft -= authChargeOf(auth, meta.auth)
  if (meta.shards !== map || meta.placement.shards !== placement.shards)
    turn.applyBytesLeft -= SHARD_CHARGE_BYTES * map.shards.length
  if (meta.alarms.version !== alarms.version) {
    logAlarmChanges(turn, alarms, meta.alarms)
    alarmsChanged(turn)
    tellRefused(turn)
  }
  if (meta.level !== level)
    note(turn, 'info', 'All members support a later level: the cluster may use it from now on', {
      clusterLevel: meta.level,
    })
  const result = outcome.ok ? ok(encodeReply(outcome.value)) : outcome
  return { result, revision: 0, changed: false, events: null }
}

const DONE = ok<Reply>({ kind: 'done' })

function entryApplied(
  turn: Turn,
  group: Group,
  pending: Pending,
  applied: Applied | null,
  outcome: ShardOutcome,
): void {
  const { entry, command } = pending
  const { machine, raft } = group
  machine.applied = entry.index
  machine.appliedTerm = entry.term
  if (entry.kind === 'config') machine.config = { index: entry.index, value: decodeConfig(entry.data) }
  turn.state.counters.entriesApplied++
  if (raft !== null && raft.role === 'leader' && entry.term === raft.term) armLeases(turn, group)
  if (machine.kind === 'shard') {
    const behind = outcome.kind === 'again' ? outcome.behind : null
    revisionEntryApplied(turn, group, entry, stampIn(pending), behind)
    if (outcome.kind === 'worked' && applied?.result.ok === true) account(turn.state, group, pending)
  }
  if (applied !== null && applied.changed) publish(turn, group, applied.revision, applied.events)
  if (command !== null && (command.kind === 'leaseGrant' || command.kind === 'leaseRevoke')) {
    leaseApplied(turn, group, command.id)
  }
  if (command?.kind === 'leaseRevoke') group.leases?.ending.delete(command.id)
  if (pending.endsLease !== null) leaseApplied(turn, group, pending.endsLease)
  if (command?.kind === 'endDense') driveSwitch(turn, group)
  // This may be what an answer about users and roles waits for.
  if (command?.kind === 'authFence') fenceHere(group)
  if (command?.kind === 'authFence' || (endsTransaction(command) && releaseFences(turn, group)))
    turn.state.authFences.moved = true
  if (command?.kind === 'split' || command?.kind === 'freeze') splitEntryApplied(turn, group, entry.term)
  if (command?.kind === 'freeze') freezeApplied(turn, group)
  if (command?.kind === 'guard' || command?.kind === 'reclaim') recheckAlarms(turn)
  if (command?.kind === 'recount') countCorrected(turn.state.loads.measuring, group.id)
  if (applied !== null && !applied.result.ok) noticeNoSpace(turn, group, applied.result.error.code)
  answerProposal(turn, group, entry, applied, outcome)
  if (entry.kind === 'noop') earlierProposalsLost(turn, group, entry)
}

const endsTransaction = (command: Pending['command']): boolean =>
  command?.kind === 'decide' || command?.kind === 'end'

/** What the entry was proposed with, or the transaction commits at that it ends here. */
function stampIn({ command, header }: Pending): Revision | null {
  if (command?.kind === 'decide' || command?.kind === 'end')
    return command.outcome.kind === 'commit' ? command.outcome.revision : null
  return header?.stamp ?? null
}

/**
 * For an entry that was carried out. One that was refused leaves a gap. A compaction has a stamp as well, but that is the revision
 * of a write, which another replica may not have applied yet.
 */
function account(state: NodeState, group: Group, { command, header, commits }: Pending): void {
  if (commits !== null) noteEnd(state, group, commits)
  else if (command !== null && needsRevision(command) && header?.stamp !== undefined)
    noteWrite(state, group, header.stamp)
}

function answerProposal(
  turn: Turn,
  group: Group,
  entry: Entry,
  applied: Applied | null,
  outcome: ShardOutcome,
): void {
  const proposal = group.proposals.get(entry.index)
  if (proposal === undefined) return
  group.proposals.delete(entry.index)
  const { call, term } = proposal
  if (term !== entry.term) {
    // Another leader's entry stands here: this proposal is gone for good and may be made again.
    proposalLost(turn, group, call)
    return
  }
  if (outcome.kind === 'again') {
    writeAgain(turn, group, call)
    return
  }
  if (outcome.kind === 'spread') {
    call.stamp = null
    call.mayHaveEffect = false
    if (call.origin.kind === 'self' && !leads(group)) failCall(turn, call, 'leaderChanged')
    else placeCall(turn, group, call)
    return
  }
  if (outcome.kind === 'wait') {
    // The prepare of an expiry is good only in the term that saw the lease expire.
    if (term !== group.ledTerm) proposalLost(turn, group, call)
    else if (!call.done) waitForLocks(turn, group, call, outcome.behind)
    return
  }
  const isOracle = group.machine.revisions.mode.kind === 'oracle'
  const header = { revision: applied?.revision ?? 0, term: isOracle ? oracleTerm(turn.state) : entry.term }
  if (applied === null) answerCall(turn, call, header, encodeReply({ kind: 'done' }))
  else if (awaitsRemoval(call, applied.result)) {
    group.compacting.waiting.push({ call, revision: applied.revision })
  } else if (applied.result.ok && call.request.kind === 'authFence') {
    answerFence(turn, group, call, header, applied.result.value)
  } else if (applied.result.ok && call.request.kind === 'meta') {
    answerWhenFenced(turn, { call, header, body: applied.result.value })
  } else if (applied.result.ok && call.request.kind === 'alarm') {
    answerAlarm(turn, call, header, applied.result.value)
  } else if (applied.result.ok) answerCall(turn, call, header, applied.result.value)
  else if (applied.result.error.code === 'staleRoute') callMoved(turn, group, call)
  else refuseWrite(turn, group, call, applied.result)
}

/** Where there are several shards, a leader may have compacted its own before the request arrives. The rows are not gone yet. */
function awaitsRemoval({ request }: Call, result: Result<unknown>): boolean {
  if (request.kind !== 'compact' || !request.physical) return false
  return result.ok || (request.resolved === true && result.error.code === 'compacted')
}
