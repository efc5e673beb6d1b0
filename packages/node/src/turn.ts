import { LIMITS, unreachable, type Entry, type GroupId, type NodeId } from '@kvorum/model'
import { step } from '@kvorum/raft'
import { driveApply, driveHidden } from './apply/apply.js'
import { skipMovedTimers } from './arming.js'
import { fireBeats, receiveHeartbeats } from './beats.js'
import { expireCalls, nextDeadline } from './calls/calls.js'
import { sendBeats } from './consensus/beatOutbox.js'
import { receiveRaft, stepGroup } from './consensus/consensus.js'
import { dueGroups, nextTimer } from './consensus/timers.js'
import { loadGroups } from './create.js'
import { doDuties } from './duties.js'
import { expireLeases } from './leases/leases.js'
import {
  isOfEarlierStart,
  isTrustedAs,
  receiveHello,
  receiveRefusal,
  receiveRefused,
  receiveWelcome,
  type Peer,
} from './members/identity.js'
import { heardLevel } from './members/levels.js'
import { heardWhere, receiveRoster } from './members/roster.js'
import {
  connectionDown,
  connectionUp,
  heardFrom,
  parcelsDropped,
  passOn,
  receiveReaches,
  sendings,
  welcomedDirectly,
} from './members/ways.js'
import { nextPersist, orderPersist, persisted, persistRefused } from './persisting.js'
import { askCurrent } from './reads/currentReads.js'
import { holdState, openHolds } from './reads/holds.js'
import { driveOwnWrites } from './reads/ownWrites.js'
import { driveStandings } from './reads/standing.js'
import { driveStoreReads } from './reads/storeReads.js'
import { receiveChunk } from './replicas/snapshotInstall.js'
import { openSources, receivePull } from './replicas/snapshotSend.js'
import { settleAlarms } from './requests/alarmChanges.js'
import { driveAuthChanges } from './requests/authChanges.js'
import { cancelCall, receiveForwarded, receiveReply, receiveRequest, routeOwn } from './requests/dispatch.js'
import { settleGroup } from './settle.js'
import { receiveLoads } from './shards/shardLoads.js'
import type { Group, NodeState, Turn } from './state/state.js'
import type { Bootstrap, Input, Orders, Parcel, TurnInput } from './state/types.js'
import { nextRoomAsk, roomTold, tendDiskRoom } from './store/diskRoom.js'
import { driveFlush, stored } from './store/flush.js'
import { quarantine } from './store/quarantine.js'
import { fetched } from './store/tasks.js'
import { driveTransactions } from './transactions/coordinate.js'
import { nextTransactionDue } from './transactions/later.js'
import { driveCompactionPass, noticeCompaction } from './upkeep/compaction.js'
import { heardSlow } from './upkeep/slowness.js'
import { driveFollows } from './watch/follows.js'
import { nextAskOfWatchers } from './watch/asking.js'
import { hasNews } from './watch/news.js'
import { consumed } from './watch/backlog.js'
import { closeStream, driveWatchers, openStream, receiveWatch } from './watch/watchers.js'
import { nextPooledAsk, sendPooledAsks } from './revisions/pooledAsks.js'

/**
 * One turn: everything that has arrived since the last one goes in, everything to be done comes out. Nothing
 * in here waits, and nothing else changes the state.
 *
 *     inputs -> step groups -> timers -> settle (propose, read rounds, send, apply) until quiet
 *            -> one write for all groups -> store, watchers, housekeeping -> orders
 */
export function turn(state: NodeState, input: TurnInput): Orders {
  return runTurn(state, input, () => undefined)
}

/** The first turn of a start: begins to load what the store remembers. */
export function firstTurn(state: NodeState, bootstrap: Bootstrap, input: TurnInput): Orders {
  return runTurn(state, input, it => loadGroups(it, bootstrap))
}

function runTurn(state: NodeState, input: TurnInput, begin: (it: Turn) => void): Orders {
  const { now, wall, inputs, applyBytes = LIMITS.turnApplyBytesMax, isBehind = false } = input
  const it: Turn = {
    state,
    now,
    wall,
    out: noOrders(),
    touched: new Set(),
    routing: [],
    outbox: new Map(),
    beats: new Map(),
    applyBytesLeft: applyBytes,
    isBehind,
  }
  state.counters.turns++
  begin(it)
  noticeStall(it)
  for (const each of inputs) take(it, each)
  if (state.unsettled.size > 0) {
    for (const group of state.unsettled) it.touched.add(group)
    state.unsettled.clear()
  }
  fireTimers(it)
  expireCalls(it)
  driveTransactions(it)
  doDuties(it)
  settle(it)
  orderPersist(it)
  tendDiskRoom(it)
  settle(it)
  if (state.authFences.moved) driveAuthChanges(it)
  if (state.alarms.moved) settleAlarms(it)
  driveOwnWrites(it)
  driveStandings(it)
  openSources(it)
  openHolds(it)
  driveFlush(it)
  driveWatchers(it)
  settle(it)
  driveCompactionPass(it)
  driveStoreReads(it)
  sendBeats(it)
  skipMovedTimers(it)
  if (hasNews(state) || state.authFences.moved || state.alarms.moved) it.out.again = true
  state.lastTurnAt = now
  it.out.send = sendings(it)
  it.out.wakeAt = nextWake(it)
  return it.out
}

const noOrders = (): Orders => ({
  send: [],
  persist: null,
  sendWhenDurable: [],
  askRoom: false,
  fetch: [],
  closeViews: [],
  holds: [],
  store: null,
  readLog: [],
  purgeLog: false,
  replies: [],
  watch: [],
  wakeAt: Infinity,
  again: false,
  notes: [],
  peers: null,
  fatal: null,
})

/**
 * The process slept, or was busy with something else, for longer than a heartbeat: its timers are due and the
 * messages that would have moved them lie unread in the sockets. They get a heartbeat's time to be read first.
 */
function noticeStall(it: Turn): void {
  const { state, now } = it
  const { heartbeatMs } = state.options
  if (now - state.lastTurnAt <= heartbeatMs * 2 || state.lastTurnAt === 0) return
  state.graceUntil = now + heartbeatMs
  state.counters.stalls++
}

function take(it: Turn, input: Input): void {
  switch (input.kind) {
    case 'parcels':
      for (const parcel of input.parcels) takeParcel(it, input.from, parcel)
      return
    case 'peerUp':
      connectionUp(it, input.node)
      return
    case 'peerDown':
      connectionDown(it, input.node)
      return
    case 'dropped':
      parcelsDropped(it, input.node, input.parcels)
      return
    case 'peerRefused':
      receiveRefusal(it, input.node, input.reason)
      return
    case 'persisted':
      persisted(it, input.tookMs)
      return
    case 'persistRefused':
      persistRefused(it)
      return
    case 'diskRoom':
      roomTold(it, input.enough)
      return
    case 'stored':
      stored(it, input.id)
      return
    case 'fetched':
      fetched(it, input.id, input.answer)
      return
    case 'logRead':
      logRead(it, input.group, input.entries)
      return
    case 'logDamaged':
      logRead(it, input.group, [])
      withGroup(it, input.group, group => quarantine(it, group, input.problem))
      return
    case 'request':
      receiveRequest(it, input)
      return
    case 'cancel':
      cancelCall(it, input.id)
      return
    case 'watchOpen':
      openStream(it, input.stream)
      return
    case 'watch':
      receiveWatch(it, input.stream, input.request)
      return
    case 'watchConsumed':
      consumed(it, input.stream, input.bytes)
      return
    case 'watchClose':
      closeStream(it, input.stream)
      return
    case 'holdState':
      holdState(it, input.id)
      return
    case 'drain':
      it.state.draining = true
      it.state.duties.due = it.now
      return
    default:
      unreachable(input)
  }
}

function takeParcel(it: Turn, from: NodeId, parcel: Parcel): void {
  const peer = it.state.peers.get(from)
  if (peer === undefined) return
  switch (parcel.kind) {
    case 'hello':
      takeHello(it, peer, parcel, null)
      return
    case 'welcome':
      // It may be left over from the peer's previous start, as another release. Every connection begins with a hello.
      receiveWelcome(it, from, parcel.identity, peer.helloLevel ?? parcel.level)
      welcomedDirectly(it, peer)
      return
    case 'refused':
      receiveRefused(it, from, parcel.reason, parcel.identity)
      return
    default:
  }
  // Nothing else counts before the sender's directory is known durably.
  if (!peer.trusted) return
  peer.heardAt = it.now
  switch (parcel.kind) {
    case 'raft':
      receiveRaft(it, from, parcel.group, parcel.message)
      return
    case 'heartbeats':
      receiveHeartbeats(it, from, parcel.beats)
      return
    case 'roster':
      receiveRoster(it, parcel.roster)
      return
    case 'level':
      heardLevel(it, from, parcel.wanted, parcel.kept)
      return
    case 'slow':
      heardSlow(it, from)
      return
    case 'question':
    case 'answer':
      // Whoever runs the node takes them before they come here.
      return
    case 'loads':
      receiveLoads(it, from, parcel.loads)
      return
    case 'request':
      receiveForwarded(it, from, parcel)
      return
    case 'reply':
      receiveReply(it, from, parcel.id, parcel.result)
      return
    case 'snapshotPull':
      withGroup(it, parcel.group, group => receivePull(it, from, group, parcel))
      return
    case 'snapshotChunk':
      receiveChunk(it, from, parcel)
      return
    case 'relay':
      passOn(it, from, parcel.to, parcel.message)
      return
    case 'relayed':
      takeRelayed(it, from, parcel)
      return
    case 'reaches':
      receiveReaches(it, from, parcel.peers)
      return
    default:
      unreachable(parcel)
  }
}

function takeHello(it: Turn, peer: Peer, hello: Hello, through: NodeId | null): void {
  const { cluster, node, identity, level, peerUrls } = hello
  if (cluster !== it.state.options.cluster || node !== peer.node) return
  if (!receiveHello(it, node, identity, through)) return
  heardFrom(it, peer, through)
  peer.level = peer.helloLevel = level
  heardWhere(it, peer, peerUrls)
}

type Hello = Extract<Parcel, { kind: 'hello' }>

/** Said by the member that passed it on to come from one whose directory it knows: here it must be known as the same. */
function takeRelayed(it: Turn, through: NodeId, { from, identity, message }: Relayed): void {
  const peer = it.state.peers.get(from)
  if (peer === undefined || isOfEarlierStart(peer, identity)) return
  if (message.kind === 'hello') {
    if (message.identity.nonce === identity.nonce) takeHello(it, peer, message, through)
  } else if (message.kind === 'welcome') receiveWelcome(it, from, message.identity, message.level)
  else if (message.kind === 'refused' || isTrustedAs(peer, identity)) takeParcel(it, from, message)
}

type Relayed = Extract<Parcel, { kind: 'relayed' }>

/** Also of a replica that has gone meanwhile: it may come back, and waits for no other answer. */
function logRead(it: Turn, id: GroupId, entries: readonly Entry[]): void {
  const group = it.state.groups.get(id) ?? it.state.replicas.retired.get(id)?.group
  if (group?.raft?.fetch.out !== true) return
  step(group.raft, { kind: 'fetched', entries })
  if (it.state.groups.has(id)) it.touched.add(group)
}

function withGroup(it: Turn, id: GroupId, act: (group: Group) => void): void {
  const group = it.state.groups.get(id)
  if (group !== undefined) act(group)
}

function fireTimers(it: Turn): void {
  const { state, now } = it
  if (now < state.graceUntil) return
  for (const id of dueGroups(state.timers, now)) {
    withGroup(it, id, group => {
      stepGroup(it, group, { kind: 'tick', now })
      expireLeases(it, group)
    })
  }
  fireBeats(it)
}

/** Until no group has anything more to say. Every round consumes what the one before brought, so it ends. */
function settle(it: Turn): void {
  for (;;) {
    routeOwn(it)
    askCurrent(it)
    if (it.touched.size === 0) sendPooledAsks(it)
    if (it.touched.size === 0 && it.routing.length === 0) return
    const groups = it.touched
    it.touched = new Set()
    it.state.counters.groupsSettled += groups.size
    for (const group of groups) {
      group.isResting = false
      settleGroup(it, group)
      driveApply(it, group)
      driveHidden(it, group)
      driveFollows(it, group)
      noticeCompaction(it, group)
    }
  }
}

function nextWake(it: Turn): number {
  const { state, now } = it
  let at = Math.min(
    nextTimer(state.timers),
    state.beats.due,
    nextDeadline(state.calls),
    state.duties.due,
    nextTransactionDue(state),
    nextRoomAsk(state),
    nextPersist(state),
    nextPooledAsk(state.asks),
    nextAskOfWatchers(state),
  )
  if (state.flushing.out === null && state.overlay.activeBytes > 0)
    at = Math.min(at, state.flushing.lastAt + state.options.limits.flushAfterMs)
  if (now < state.graceUntil) at = Math.max(at, state.graceUntil)
  return Math.max(at, now)
}
