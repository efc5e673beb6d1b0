import {
  commandHeader,
  isPoint,
  isPrepare,
  FIRST_LEVEL,
  LIMITS,
  META_GROUP,
  rangesOf,
  type ClientRequest,
  type ClientResult,
  type GroupId,
  type Index,
  type NodeId,
  type Term,
} from '@kvorum/model'
import {
  decodeMetaCommand,
  metaCommandLevel,
  routeRanges,
  servesDenseReads,
  shardOf,
} from '@kvorum/placement'
import { failCall, finishCall, openCall, type Call } from '../calls/calls.js'
import { isPhysicalCompaction } from '../calls/extensions.js'
import { canForwardTo, forwardCall, takeBack } from '../calls/forwarding.js'
import { callMoved } from '../calls/moved.js'
import { isElsewhere, isOverdue, mayHaveLeft, noteRemote, placeElsewhere } from '../calls/remotes.js'
import { awaitsMerge, hasKeysOf, learnRoute } from '../calls/routing.js'
import { awaitLeader, enterStage } from '../calls/stages.js'
import { moveLeader } from '../consensus/moveLeader.js'
import { extendLease } from '../leases/leases.js'
import { revokeLease } from '../leases/revoke.js'
import { hashForCall } from '../reads/hashing.js'
import { answersAged } from '../reads/agedReads.js'
import { readLocally } from '../reads/localReads.js'
import { readCurrent } from '../reads/currentReads.js'
import { afterOwnWrites, positionFor } from '../reads/ownWrites.js'
import { probesStore, probeStore } from '../reads/probe.js'
import { readAtOnce } from '../reads/readAtOnce.js'
import { answersRecently } from '../reads/recentRevision.js'
import { hasReadNewer, queueRead, readAt } from '../reads/reads.js'
import { isCrowdedOut, readLater } from '../reads/storeReads.js'
import { compactShards } from '../revisions/compactShards.js'
import { staysOnlyShard } from '../revisions/denseSwitch.js'
import { queueResolve } from '../revisions/leaderRevisions.js'
import { queueForOracle } from '../revisions/oracle.js'
import { noteDemand } from '../shards/demand.js'
import { isUnchecked } from '../state/checking.js'
import { isLagging, lagsAfterMove } from '../state/lag.js'
import {
  awaitsOracleMode,
  inOracleMode,
  isAbsorbed,
  leaderNode,
  leads,
  levelInUse,
} from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import type { Input, Parcel } from '../state/types.js'
import { isLeftOut } from '../store/diskRoom.js'
import { coordinate } from '../transactions/coordinate.js'
import { askHome, mustAskHome } from '../transactions/homeAnswers.js'
import { borrowLease, goesToBorrower, lacksLease, leaseToBorrow } from '../transactions/leasedWrites.js'
import {
  asksForUnknownSession,
  borrowSession,
  lacksSession,
  LENDS_FROM_LEVEL,
  lendSession,
} from '../transactions/lending.js'
import { isOfSeveralShards } from '../transactions/shares.js'
import { queueFollow } from '../watch/follows.js'
import { confirmAlarms } from './alarmChanges.js'
import { refusedByGuard } from './guard.js'
import { judgeMemberCommand } from './memberJudgement.js'
import { refuseWrite } from './spaceRefusals.js'
import { takeRequest } from './takenRequests.js'
import { whyTooLarge } from '../shards/mergeView.js'
import { answersSerializably } from '../reads/serializableReads.js'
import { confirmsSplit } from './repeatedSplit.js'

/**
 * The way of a request:
 *
 *     request --> route: which group --> here? --> propose | read | ask the lease clock
 *                                    --> elsewhere: forward to its leader, the answer comes back the same way
 *                                    --> no leader known, or it does not listen yet: wait, until the deadline
 *                                    --> not all members know such a command: wait in levels.ts until they do
 */
export function receiveRequest(turn: Turn, input: Extract<Input, { kind: 'request' }>): void {
  const { id, request, deadline, deferrable = false } = input
  const isAged = request.kind === 'read' && request.maxAgeMs !== undefined
  // Its client may have somebody else to ask.
  const soon = isAged ? turn.now + turn.state.options.electionTimeoutMs * 2 : Infinity
  const call = openCall(turn, { kind: 'client', id, deferrable }, request, Math.min(deadline, soon))
  if (call === null) return
  // The runtime has usually tried this already. Trying it here, too, puts it under the simulator's checks.
  const known = readAtOnce(turn.state, request)
  if (known !== null) finishCall(turn, call, known)
  else if (turn.state.draining) failCall(turn, call, 'stopped')
  else if (probesStore(turn.state, request)) probeStore(turn, call)
  else routeClientCall(turn, call)
}

function routeClientCall(turn: Turn, call: Call): void {
  const position = positionFor(turn.state, call.request)
  if (position === null) routeCall(turn, call)
  else
    afterOwnWrites(turn, position, later => {
      if (!call.done) routeCall(later, call)
    })
}

/** A request that another node sent on, because it thinks that this one leads. */
export function receiveForwarded(
  turn: Turn,
  from: NodeId,
  { id, group: groupId, request, witness }: Extract<Parcel, { kind: 'request' }>,
): void {
  const peer = turn.state.peers.get(from)
  if (peer === undefined || !takeRequest(peer.taken, id)) return
  const anyNode = request.kind === 'hashKv' || (request.kind === 'read' && request.at !== undefined)
  const timeoutMs = anyNode ? LIMITS.hashMsMax : forwardedTimeoutMs(request)
  const due = turn.now + turn.state.options.electionTimeoutMs * 2 + timeoutMs
  const call = openCall(turn, { kind: 'peer', node: from, id, witness: witness ?? null }, request, due)
  if (call === null) return
  const group = turn.state.groups.get(groupId)
  if (group === undefined || !(leads(group) || anyNode)) failCall(turn, call, 'notLeader')
  else {
    call.group = groupId
    placeCall(turn, group, call)
  }
}

const FORWARDED_TIMEOUT_MS = 5_000

const forwardedTimeoutMs = ({ kind }: ClientRequest): number =>
  kind === 'history' ? LIMITS.historyMsMax : FORWARDED_TIMEOUT_MS

export function receiveReply(turn: Turn, from: NodeId, id: number, result: ClientResult): void {
  const { calls } = turn.state
  const forwarded = calls.forwarded.get(id)
  if (forwarded === undefined || forwarded.to !== from) return
  calls.forwarded.delete(id)
  const { call } = forwarded
  call.forward = null
  const group = call.group === null ? undefined : turn.state.groups.get(call.group)
  const untaken = !result.ok && result.error.outcome === 'notApplied'
  const isAnswer = !untaken || !RETRIED.has(result.error.code)
  if (call.group !== null) noteRemote(turn.state, call.group, from, isAnswer)
  if (call.request.kind === 'read' && isCrowdedOut(result)) return readLater(turn, call)
  if (untaken && result.error.code === 'staleRoute') {
    learnRoute(turn.state, result.error)
    callMoved(turn, group ?? null, call)
    return
  }
  if (result.ok && group !== undefined && isWholeRead(call.request))
    group.reads.seen = Math.max(group.reads.seen, result.value.header.revision)
  if (isAnswer || call.group === null) finishCall(turn, call, result)
  else takeBackFrom(turn, call.group, call, from)
}

/** Refusals that only say "not here, not now": the call goes to the next leader. */
const RETRIED: ReadonlySet<string> = new Set(['notLeader', 'leaderChanged', 'noLeader', 'stopped'])

/**
 * The connection to `node` broke: what was sent there may or may not have been taken. `harmless`: only what may as well
 * be asked again, because an answer may still come.
 */
export function forwardsLost(turn: Turn, node: NodeId, which: 'all' | 'harmless' = 'all'): void {
  const { calls } = turn.state
  for (const [id, { call, to }] of calls.forwarded.entries()) {
    if (to !== node || call.done) continue
    if (which === 'harmless' && !isIdempotent(call.request) && !waitsLong(call.request)) continue
    calls.forwarded.delete(id)
    call.forward = null
    if (isIdempotent(call.request) && call.group !== null) {
      call.sentBefore = call.request.kind === 'write'
      noteRemote(turn.state, call.group, node, false)
      const group = turn.state.groups.get(call.group)
      if (group !== undefined) awaitLeader(turn, group, call)
      else notHere(turn, call.group, call)
    } else failCall(turn, call, 'timeoutConnectionLost', 'unknown')
  }
}

/** If its answer was lost, its deadline would not end it soon. */
const waitsLong = (request: ClientRequest): boolean =>
  request.kind === 'hashKv' || isPhysicalCompaction(request)

/** These never reached the connection: nothing has happened yet. */
export function forwardDropped(turn: Turn, id: number): void {
  const { calls } = turn.state
  const forwarded = calls.forwarded.get(id)
  if (forwarded === undefined) return
  calls.forwarded.delete(id)
  const { call, to } = forwarded
  call.forward = null
  if (call.group === null) return
  noteRemote(turn.state, call.group, to, false)
  takeBackFrom(turn, call.group, call, to)
}

/** Nothing came of sending it on: another node, if there is one that is not yet asked. */
function takeBackFrom(turn: Turn, id: GroupId, call: Call, asked: NodeId): void {
  const group = turn.state.groups.get(id)
  if (group === undefined) notHere(turn, id, call)
  else if (looksForLeader(turn, group, call) || asksAround(turn, group, call)) placeElsewhere(turn, id, call)
  else if (call.origin.kind === 'hash' || (leaderNode(group) ?? asked) === asked) takeBack(turn, group, call)
  else {
    // The new leader was heard from before the old one's refusal, so there is no election left to wait for.
    call.mayHaveEffect = false
    retryCall(turn, group, call)
  }
}

export function cancelCall(turn: Turn, id: number): void {
  const call = turn.state.calls.byRequest.get(id)
  if (call !== undefined) failCall(turn, call, 'canceled', call.mayHaveEffect ? 'unknown' : 'notApplied')
}

/** Sends on what the node asks on its own account, whom it is for or wherever it belongs. */
export function routeOwn(turn: Turn): void {
  for (let call = turn.routing.shift(); call !== undefined; call = turn.routing.shift()) {
    if (call.done) continue
    if (call.group === null) routeCall(turn, call)
    else placeAt(turn, call.group, call)
  }
}

/** Finds the group of a call and sends it there. */
export function routeCall(turn: Turn, call: Call): void {
  if (isOfSeveralShards(turn.state, call) && !goesToBorrower(turn.state, call)) {
    if (inOracleMode(turn.state)) coordinate(turn, call)
    else turn.state.unplaced.push(call)
    return
  }
  if (isTakenApart(turn.state, call)) {
    takeApart(turn, call)
    return
  }
  const id = groupOf(turn, call)
  if (id === null) return
  call.group = id
  placeAt(turn, id, call)
}

function placeAt(turn: Turn, id: GroupId, call: Call): void {
  const group = turn.state.groups.get(id)
  if (group === undefined) notHere(turn, id, call)
  else placeCall(turn, group, call)
}

/** The shard's replicas are elsewhere, or the map knows of a shard that is still to come here. */
function notHere(turn: Turn, id: GroupId, call: Call): void {
  // A hash is of the asked node's own rows; see hashing.ts.
  if (call.request.kind === 'hashKv') failCall(turn, call, 'unhealthy')
  else if (isAbsorbed(turn.state, id)) refuseAbsorbed(turn, call)
  else if (isElsewhere(turn.state, id) || isOverdue(turn, id, call)) placeElsewhere(turn, id, call)
  else if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else turn.state.unplaced.push(call)
}

/** Another node may not know of the merge yet: it waits and asks again, as it does for a leader. */
function refuseAbsorbed(turn: Turn, call: Call): void {
  if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else if (call.request.kind === 'moveLeader') failCall(turn, call, 'shardNotFound')
  else callMoved(turn, null, call)
}

/** Of a client that this node serves: reads of a cluster with an oracle. */
const isTakenApart = (state: Turn['state'], { origin, request }: Call): boolean =>
  (origin.kind === 'client' || origin.kind === 'own') &&
  (request.kind === 'read' || (request.kind === 'compact' && request.resolved !== true)) &&
  inOracleMode(state)

function takeApart(turn: Turn, call: Call): void {
  const { request } = call
  if (request.kind === 'compact') compactShards(turn, call, request)
  else if (!answersRecently(turn, call) && !answersSerializably(turn, call)) readCurrent(turn, call)
}

function groupOf(turn: Turn, call: Call): GroupId | null {
  const { shards } = turn.state
  const { request } = call
  let id: GroupId
  switch (request.kind) {
    case 'barrier':
    case 'meta':
    case 'alarm':
    case 'oracle':
      id = META_GROUP
      break
    case 'resolve':
    case 'transaction':
    case 'transactionRead':
    case 'follow':
    case 'history':
    case 'rows':
    case 'authFence':
      id = request.group
      break
    case 'moveLeader':
      id = request.group ?? META_GROUP
      break
    case 'write':
    case 'read': {
      if (shards.shards.length === 1) return shards.shards[0]!.group
      const ranges = request.kind === 'write' ? request.ranges : rangesOf(request.op)
      const first = ranges.length === 1 ? shardOf(shards, ranges[0]!.start) : null
      if (first !== null && isPoint(ranges[0]!)) return first.group
      const parts = routeRanges(shards, ranges)
      if (parts.length > 1) {
        if (call.origin.kind === 'client' && awaitsOracleMode(turn.state)) turn.state.unplaced.push(call)
        else failCall(turn, call, 'crossShard')
        return null
      }
      id = parts[0]?.shard.group ?? shards.shards[0]!.group
      break
    }
    default:
      // Leases, and what concerns all keys, live in the first shard while there is only one (dense mode).
      id = shards.shards[0]!.group
  }
  return id
}

/** Time has passed, or a replica has come. */
export function retryUnplaced(turn: Turn): void {
  const { state } = turn
  if (state.unplaced.length === 0) return
  turn.routing.push(...state.unplaced.filter(call => !call.done))
  state.unplaced = []
}

/** The call's group is known: do it here, or where its leader is. */
export function placeCall(turn: Turn, group: Group, call: Call): void {
  if (isAbsorbed(turn.state, group.id)) {
    refuseAbsorbed(turn, call)
    return
  }
  if (group.quarantined !== null) {
    // A shard's leader that is refused revisions asks again at once, so a refusal here would never let the turn end.
    if (call.request.kind === 'oracle' && call.origin.kind === 'own') sendToLeader(turn, group, call)
    else if (call.request.kind === 'authFence') placeElsewhere(turn, group.id, call)
    else failCall(turn, call, 'quarantined', 'notApplied', group.quarantined)
    return
  }
  const { request } = call
  if (group.isDropped && looksForLeader(turn, group, call)) placeElsewhere(turn, group.id, call)
  else if (!hasKeysOf(group, request)) {
    if (awaitsMerge(turn.state, group)) awaitLeader(turn, group, call)
    else callMoved(turn, group, call)
  } else if (request.kind === 'hashKv') hashForCall(turn, group, call, request.revision)
  else if (isFilling(group) && isAsked(call)) askFilled(turn, group, call)
  else if (isUnchecked(group) && isAsked(call)) awaitCheck(turn, group, call)
  else if (request.kind === 'leaseList') readLocally(turn, group, call)
  else if (request.kind === 'read' && request.at !== undefined)
    placeReadAt(turn, group, call, request.at.index)
  else if (isSerializable(request) && takesOracleRevisions(group)) queueRead(turn, group, call)
  else if (isSerializable(request) && hasReadNewer(group) && !isProbe(request)) askFilled(turn, group, call)
  else if (isSerializable(request)) readLocally(turn, group, call)
  else if (answersAged(turn, group, call)) return
  else if (request.kind === 'read' && isLagging(group) && isAsked(call)) sendToLeader(turn, group, call)
  else if (request.kind === 'barrier' && group.id !== META_GROUP) confirmAlarms(turn, call)
  else if (request.kind === 'read' || request.kind === 'barrier') queueRead(turn, group, call)
  else if (request.kind === 'moveLeader') askToMoveLeader(turn, group, call, request)
  else if (request.kind === 'transaction' && isOfOtherTerm(group, request.term))
    failCall(turn, call, 'leaderChanged')
  else if (isNewKind(turn, call)) turn.state.levels.waiting.push(call)
  else if (asksAround(turn, group, call)) placeElsewhere(turn, group.id, call)
  else if (!leads(group)) sendToLeader(turn, group, call)
  else if (request.kind === 'sessionOpen' && mayBeLentSoon(turn)) turn.state.levels.unlent.push(call)
  else if (request.kind === 'leaseKeepAlive') {
    extendLease(group, call, request.id)
    queueRead(turn, group, call)
  } else if (request.kind === 'leaseTimeToLive' || request.kind === 'rows') queueRead(turn, group, call)
  else if (asksForUnknownSession(group, request)) queueRead(turn, group, call)
  else if (request.kind === 'oracle') queueForOracle(turn, group, call, request.ask)
  else if (request.kind === 'transactionRead' || request.kind === 'history')
    readAt(turn, group, call, request.index)
  else if (request.kind === 'follow') queueFollow(turn, group, call)
  else {
    noteDemand(group, request)
    if (request.kind === 'resolve') queueResolve(turn, group, call, request)
    else proposeUnlessRefused(turn, group, call)
  }
}

/** A leader of an older release could not even read it. */
const isNewKind = ({ state }: Turn, { origin, request }: Call): boolean =>
  request.kind === 'meta' &&
  (origin.kind === 'client' || origin.kind === 'peer') &&
  (metaCommandLevel(request.command) ?? FIRST_LEVEL) > levelInUse(state)

/** Of several shards only one could carry out its writes by itself. */
const mayBeLentSoon = ({ state, now }: Turn): boolean =>
  state.shards.shards.length > 1 && levelInUse(state) < LENDS_FROM_LEVEL && now < state.levels.unlentUntil

const isSerializable = (request: ClientRequest): boolean => request.kind === 'read' && request.serializable

/**
 * A member that does not know of the oracle yet routes a serializable read straight to such a shard. Its last revision may be below
 * what the member has told clients of another shard, so the read is served as a linearizable one.
 */
const takesOracleRevisions = ({ machine }: Group): boolean => !servesDenseReads(machine.revisions.mode)

/** Not a part at a given index. Later serializable reads, such as the next pages of a range, must not see less than it did. */
const isWholeRead = (request: ClientRequest): boolean => request.kind === 'read' && request.at === undefined

/** A liveness check must not depend on other members. */
const isProbe = (request: ClientRequest): boolean => request.kind === 'read' && request.isProbe === true

function awaitCheck(turn: Turn, group: Group, call: Call): void {
  if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else awaitLeader(turn, group, call)
}

/**
 * A replica that waits for its state, as long as a large snapshot may take. Others can answer, also before this one has passed
 * the data check: its snapshot may be waiting for a split that this node has to ask for.
 */
const isFilling = (group: Group): boolean =>
  group.id !== META_GROUP && (group.machine.installing || lagsAfterMove(group))

function placeReadAt(turn: Turn, group: Group, call: Call, index: Index): void {
  if (index > group.machine.applied && isLagging(group) && isAsked(call)) sendToLeader(turn, group, call)
  else readAt(turn, group, call, index)
}

/** This replica can neither answer the call nor say who leads. A hash is always of the asked node's own rows. */
function looksForLeader({ state }: Turn, group: Group, call: Call): boolean {
  // Every change of the meta group waits for the fences.
  if (call.request.kind === 'authFence')
    return group.quarantined !== null || (group.isDropped && isElsewhere(state, group.id))
  if (!isAsked(call) || call.request.kind === 'hashKv' || !isElsewhere(state, group.id)) return false
  return group.isDropped || (isFilling(group) && leaderNode(group) === null)
}

const asksAround = ({ state }: Turn, group: Group, { origin }: Call): boolean =>
  origin.kind === 'own' && !leads(group) && mayHaveLeft(state, group.id)

function askFilled(turn: Turn, group: Group, call: Call): void {
  if (leaderNode(group) === null && isElsewhere(turn.state, group.id)) placeElsewhere(turn, group.id, call)
  else sendToLeader(turn, group, call)
}

const isOfOtherTerm = (group: Group, term: Term | undefined): boolean =>
  term !== undefined && !(leads(group) && group.ledTerm === term)

/** Of the cluster only its leader does it, as in etcd; of a shard it is asked wherever it is. */
function askToMoveLeader(turn: Turn, group: Group, call: Call, request: MoveLeaderRequest): void {
  if (request.group === undefined || leads(group)) moveLeader(turn, group, call, request.to)
  else sendToLeader(turn, group, call)
}

type MoveLeaderRequest = Extract<ClientRequest, { kind: 'moveLeader' }>

/** By somebody who waits for the answer. */
const isAsked = ({ origin }: Call): boolean =>
  origin.kind === 'client' || origin.kind === 'peer' || origin.kind === 'part' || origin.kind === 'own'

function proposeUnlessRefused(turn: Turn, group: Group, call: Call): void {
  if (isLeftOut(turn, group, call) || confirmsSplit(turn, group, call)) return
  if (
    turn.now < group.refusesPreparesUntil &&
    call.request.kind === 'transaction' &&
    isPrepare(call.request.command)
  ) {
    failCall(turn, call, 'shardBusy')
    return
  }
  if (lacksSession(group, call.request)) {
    borrowSession(turn, group, call)
    return
  }
  if (mustAskHome(turn.state, group, call)) {
    askHome(turn, group, call)
    return
  }
  call.borrows = leaseToBorrow(group, call)
  if (lacksLease(turn.state, group, call)) return borrowLease(turn, group, call)
  const guarded = refusedByGuard(turn.state, group, call)
  if (guarded !== null) {
    refuseWrite(turn, group, call, { ok: false, error: guarded })
    return
  }
  const { request } = call
  if (request.kind === 'compact' && request.resolved !== true && !staysOnlyShard(turn.state, group)) {
    // Whoever asks believes that this shard is the only one.
    if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
    else awaitLeader(turn, group, call)
    return
  }
  const refusal =
    request.kind === 'meta'
      ? judgeMemberCommand(turn.state, decodeMetaCommand(request.command), turn.now)
      : null
  if (refusal !== null) {
    failCall(turn, call, refusal)
    return
  }
  const tooLarge =
    request.kind === 'meta' ? whyTooLarge(turn.state, decodeMetaCommand(request.command)) : null
  if (tooLarge !== null) {
    failCall(turn, call, 'mergeRefused', 'notApplied', tooLarge)
    return
  }
  if (request.kind === 'leaseRevoke') {
    revokeLease(turn, group, call, request.id)
    return
  }
  if (request.kind === 'sessionLend') {
    lendSession(turn, group, call, request)
    return
  }
  group.proposing.push(call)
  turn.touched.add(group)
}

function sendToLeader(turn: Turn, group: Group, call: Call): void {
  const { state } = turn
  const node = leaderNode(group)
  if (call.origin.kind === 'peer') {
    failCall(turn, call, 'notLeader')
    return
  }
  if (node === null || node === state.options.self || !canForwardTo(state, node)) {
    awaitLeader(turn, group, call)
    return
  }
  call.mayHaveEffect = true
  enterStage(call, 'forward', turn.now)
  forwardCall(turn, call, group.id, node)
}

/** The group's leader changed, or time has passed: those who wait try again. */
export function retryWaiting(turn: Turn, group: Group): void {
  if (group.waiting.length === 0) return
  const waiting = group.waiting
  group.waiting = []
  for (const call of waiting) retryCall(turn, group, call)
}

function retryCall(turn: Turn, group: Group, call: Call): void {
  if (call.done) return
  // What a node asks of its own shard was the judgement of one leadership: it is neither kept for a later one
  // nor sent to another leader, who may have renewed the lease meanwhile.
  if (call.origin.kind === 'self' && group.id !== META_GROUP) failCall(turn, call, 'leaderChanged')
  else if (isTakenApart(turn.state, call)) takeApart(turn, call)
  else placeCall(turn, group, call)
}

/** May be sent twice without harm. */
function isIdempotent(request: ClientRequest): boolean {
  switch (request.kind) {
    case 'read':
    case 'leaseKeepAlive':
    case 'leaseTimeToLive':
    case 'leaseList':
    case 'barrier':
    case 'authFence':
    case 'sessionLend':
    case 'oracle':
    case 'resolve':
    case 'follow':
    case 'history':
    case 'rows':
    case 'transaction':
    case 'transactionRead':
      return true
    case 'write':
      // The machine recognises a write of a session and answers it as it did the first time.
      return commandHeader(request.command).session !== null
    default:
      return false
  }
}
