import {
  FIRST_LEVEL,
  LIMITS,
  refuse,
  type BootIdentity,
  type NodeId,
  type PlainMessage,
  type ReachedPeer,
} from '@kvorum/model'
import type { Message } from '@kvorum/raft'
import { stepGroup } from '../consensus/consensus.js'
import { lookForLostLeaders, trustLeadersAgain } from '../consensus/lostLeaders.js'
import { forwardDropped, forwardsLost } from '../requests/dispatch.js'
import { levelOf } from '../state/membership.js'
import { note, sendTo, type Group, type NodeState, type Turn } from '../state/state.js'
import type { Orders, Parcel } from '../state/types.js'
import { introduce, type Peer } from './identity.js'
import type { Through, Way } from './way.js'

/**
 * Which way messages go. A member that this node does not reach is reached through one that both reach, so that one
 * broken link between two members is felt by nobody:
 *
 *     A --relay(C, message)--> B --relayed(A, message)--> C
 *
 * Members tell each other to whom they pass messages on. What is passed on carries the identity under which the third
 * member listens to its sender; whoever gets it compares that with what it has written down itself, as it would have on
 * a connection. A message goes through one member and never through two.
 *
 * Who introduces itself through another does not reach this node. Then the link is not trusted in the other direction
 * either until it introduces itself directly again: a link that is dead without a word is noticed only by sending. An
 * introduction that took the longer way may be overtaken by one that came later, and then both would go on through the third
 * member for ever. So where the own connection stays up all the same, it is tried once more after a while.
 *
 * A connection that has only just come up is not doubted. After a restart the connections come up one by one, and
 * introductions through the third member are normal.
 */
const RELAYS_FROM_LEVEL = 2
/** In election timeouts: a dead connection on which something was sent has been given up by then. */
const ASK_AFTER = 5

/** The node's own connection to the peer is up. Whatever way messages went until now, they go there. */
export function connectionUp(turn: Turn, node: NodeId): void {
  const peer = turn.state.peers.get(node)
  if (peer === undefined) return
  const { way } = peer
  // Behind the other member it may have started again as an older release; its welcome says what it is.
  if (way.through !== null) peer.level = peer.wanted = FIRST_LEVEL
  way.direct = true
  way.connections++
  way.upAt = turn.now
  way.through = null
  way.noteAt = Infinity
  way.heardThrough = null
  way.isDoubted = false
  way.told = ''
  peer.connected = true
  introduce(turn, peer)
  trustLeadersAgain(turn, node)
}

export function connectionDown(turn: Turn, node: NodeId): void {
  const peer = turn.state.peers.get(node)
  if (peer === undefined) return
  peer.way.direct = false
  // Answers that it was to pass on are lost. That is acted on when their sender introduces itself again.
  for (const { way } of turn.state.peers.values()) if (way.heardThrough === node) way.heardThrough = null
  followWays(turn)
  lookForLostLeaders(turn)
}

/** Looks for each peer whether the way to it is still there, and for another where it is not. */
export function followWays(turn: Turn): void {
  for (const peer of turn.state.peers.values()) followWay(turn, peer)
}

/** Part of the duties: those who reach this node learn whom it reaches. */
export function tendWays(turn: Turn): void {
  followWays(turn)
  tellReached(turn)
  for (const peer of turn.state.peers.values()) if (turn.now >= peer.way.noteAt) noteDetour(turn, peer)
}

/** While a member ends, the others may take it for a moment that one of them still reaches it. */
function noteDetour(turn: Turn, { node, way }: Peer): void {
  way.noteAt = Infinity
  const facts = { member: node.toString(16), through: way.through?.node.toString(16) ?? '' }
  note(turn, 'warn', 'No direct connection to a member: messages to it go through another member', facts)
}

function followWay(turn: Turn, peer: Peer): void {
  const { way } = peer
  const through = throughWhom(turn.state, peer)
  const reached = through !== null || way.direct
  if (peer.connected === reached && isSame(way.through, through)) return
  // What went through another member still arrives when the direct way is back, as long as that member passes it on.
  const isBack = way.direct && through === null && isDetourOpen(turn.state, peer)
  if (peer.connected && !isBack) wayLost(turn, peer)
  const hasAsked = hasAskedDirectly(way)
  const { electionTimeoutMs } = turn.state.options
  way.through = through
  peer.connected = reached
  way.noteAt = through === null ? Infinity : turn.now + electionTimeoutMs
  way.askAt = through === null ? Infinity : turn.now + ASK_AFTER * electionTimeoutMs
  // Where it was asked over this connection, it has been told already.
  if (reached && !(hasAsked && isBack)) introduce(turn, peer)
}

const isSame = (a: Through | null, b: Through | null): boolean =>
  a?.node === b?.node && a?.connection === b?.connection

/** Null: directly, or not at all. */
function throughWhom(state: NodeState, peer: Peer): Through | null {
  const { node, way } = peer
  if (way.direct && !way.isDoubted) return null
  if (isDetourOpen(state, peer)) return way.through
  for (const other of state.peers.values()) {
    const connection = passesOn(other, node)
    if (connection !== undefined) return { node: other.node, connection }
  }
  return null
}

const isDetourOpen = ({ peers }: NodeState, { node, way: { through } }: Peer): boolean =>
  through !== null && passesOn(peers.get(through.node), node) === through.connection

/** What it said before it came back as an older release does not count. */
const passesOn = (peer: Peer | undefined, to: NodeId): number | undefined =>
  peer !== undefined && isAble(peer) ? peer.way.reaches.get(to) : undefined

/** Directly, and in both directions. */
const isReachedWell = ({ way, trusted, listens }: Peer): boolean =>
  way.direct && way.through === null && !way.isDoubted && trusted && listens

/** It knows what to make of what is passed on. */
const isAble = (peer: Peer): boolean => peer.level >= RELAYS_FROM_LEVEL && isReachedWell(peer)

/** What is under way may be lost, and answers to it as well. */
function wayLost(turn: Turn, peer: Peer): void {
  peer.connected = false
  // It may come back as an older release, and says what it is when it welcomes this node again.
  peer.level = peer.wanted = FIRST_LEVEL
  peer.way.lostAt = turn.now
  forwardsLost(turn, peer.node)
  markUnreachable(turn, peer.node, turn.state.groups.values())
}

function markUnreachable(turn: Turn, node: NodeId, groups: Iterable<Group>): void {
  for (const group of groups) {
    for (const replica of group.raft?.config.replicas ?? []) {
      if (replica.node === node) stepGroup(turn, group, { kind: 'unreachable', to: replica.id })
    }
  }
}

/** These never left, or not wholly. */
export function parcelsDropped(turn: Turn, node: NodeId, parcels: readonly Parcel[]): void {
  const { groups } = turn.state
  const touched = new Map<NodeId, Set<Group>>()
  const lost = (to: NodeId, id: Group['id']): void => {
    const group = groups.get(id)
    if (group !== undefined) touched.set(to, (touched.get(to) ?? new Set()).add(group))
  }
  for (const parcel of parcels) {
    if (parcel.kind === 'relayed') {
      refuseRelayed(turn, parcel.from, node, parcel.message)
      continue
    }
    const to = parcel.kind === 'relay' ? parcel.to : node
    const message = parcel.kind === 'relay' ? parcel.message : parcel
    if (message.kind === 'request') forwardDropped(turn, message.id)
    if (message.kind === 'reply') replyDropped(turn, to, message)
    if (message.kind === 'raft') lost(to, message.group)
    if (message.kind === 'heartbeats') for (const beat of message.beats) lost(to, beat.group)
  }
  for (const [to, some] of touched) markUnreachable(turn, to, some)
}

/** A large reply may not have fitted the queue. The news of that does, and saves the asking node from waiting for its deadline. */
function replyDropped(turn: Turn, to: NodeId, { id, result }: Extract<Parcel, { kind: 'reply' }>): void {
  if (result.ok && result.value.body.length >= LIMITS.largeReadBytes)
    sendTo(turn, to, { kind: 'reply', id, result: refuse('timeoutConnectionLost', { outcome: 'unknown' }) })
}

/** The peer reaches this node again, or only through another: its answers of before may be lost. */
export function heardFrom(turn: Turn, peer: Peer, through: NodeId | null): void {
  const { way } = peer
  const isRecent = (at: number): boolean => turn.now - at < turn.state.options.electionTimeoutMs
  const wasThrough = way.heardThrough !== null
  const isConnecting = through !== null && way.direct && isRecent(way.upAt)
  way.heardThrough = through
  way.isDoubted = through !== null && !isConnecting
  const isAnswer = isConnecting || isRecent(way.lostAt)
  // What came through another member still comes. Where the way there was lost as well, most of it is known to be lost,
  // but what was sent since may have been answered on the peer's old connection.
  if (!(wasThrough && through === null)) forwardsLost(turn, peer.node, isAnswer ? 'harmless' : 'all')
  followWays(turn)
}

/** A peer that answers over its own connection reaches this node. If it never heard of the detour, it sends no new hello. */
export function welcomedDirectly(turn: Turn, peer: Peer): void {
  const { way } = peer
  if (way.isDoubted && hasAskedDirectly(way)) heardFrom(turn, peer, null)
}

const hasAskedDirectly = ({ through, askAt }: Way): boolean => through !== null && askAt === Infinity

export function receiveReaches(turn: Turn, from: NodeId, reached: readonly ReachedPeer[]): void {
  const peer = turn.state.peers.get(from)
  if (peer === undefined) return
  peer.way.reaches = new Map(reached.map(({ node, connection }) => [node, connection]))
  if (hasDetours(turn.state)) lookForLostLeaders(turn)
}

function tellReached(turn: Turn): void {
  const { peers } = turn.state
  if (levelOf(turn.state) < RELAYS_FROM_LEVEL) return
  const able = [...peers.values()].filter(isAble)
  if (able.length === 0) return
  const reached = able
    .map(({ node, way }): ReachedPeer => ({ node, connection: way.connections }))
    .slice(0, LIMITS.peersReachedMax)
  const text = reached.map(({ node, connection }) => `${node} ${connection}`).join()
  for (const { node, way } of able) {
    if (way.told === text) continue
    way.told = text
    sendTo(turn, node, { kind: 'reaches', peers: reached })
  }
}

/** Passes a message on, under the identity that its sender has here. */
export function passOn(turn: Turn, from: NodeId, to: NodeId, message: PlainMessage<Message>): void {
  const { peers } = turn.state
  const record = peers.get(from)?.record
  const target = peers.get(to)
  if (record == null || target === undefined || !isAble(target)) {
    refuseRelayed(turn, from, to, message)
    return
  }
  const { incarnation, boot, nonce } = record
  const identity: BootIdentity = { incarnation, boot, nonce }
  sendTo(turn, to, { kind: 'relayed', from, identity, message })
}

/** A request that was not passed on has not happened: whoever sent it is answered for the one who was not reached. */
function refuseRelayed(turn: Turn, from: NodeId, to: NodeId, message: PlainMessage<Message>): void {
  const record = turn.state.peers.get(to)?.record
  if (message.kind !== 'request' || record == null) return
  const { incarnation, boot, nonce } = record
  sendTo(turn, from, {
    kind: 'relayed',
    from: to,
    identity: { incarnation, boot, nonce },
    message: { kind: 'reply', id: message.id, result: refuse('noLeader') },
  })
}

export function isReachedDirectly({ peers }: NodeState, node: NodeId): boolean {
  const peer = peers.get(node)
  return peer !== undefined && peer.connected && peer.way.through === null
}

/** What leaves at the end of a turn, each message on its way. */
export function sendings(turn: Turn): Orders['send'] {
  const send: Orders['send'] = []
  if (turn.outbox.size === 0) return send
  if (hasDetours(turn.state)) takeDetours(turn)
  for (const [to, parcels] of turn.outbox) send.push({ to, parcels })
  return send
}

function hasDetours({ peers }: Turn['state']): boolean {
  for (const peer of peers.values()) if (peer.way.through !== null) return true
  return false
}

function takeDetours(turn: Turn): void {
  const { state, outbox } = turn
  for (const [to, parcels] of [...outbox]) {
    const peer = state.peers.get(to)
    const through = peer?.way.through ?? null
    if (peer === undefined || through === null) continue
    outbox.delete(to)
    for (const parcel of parcels) sendThrough(turn, through.node, to, parcel)
    if (peer.way.direct && turn.now >= peer.way.askAt) askDirectly(turn, peer)
  }
}

/** What is said to a peer when its messages have been put on their way goes over the own connection. */
function askDirectly(turn: Turn, peer: Peer): void {
  peer.way.askAt = Infinity
  introduce(turn, peer)
}

function sendThrough(turn: Turn, through: NodeId, to: NodeId, message: Parcel): void {
  switch (message.kind) {
    // What was to be passed on to it came while it was still reached, and is lost with the connection.
    case 'relay':
    case 'relayed':
    case 'reaches':
      return
    default:
      // The other member may have refused it too, and then passes nothing on. So it also goes back on the peer's own connection.
      if (message.kind === 'refused') sendTo(turn, to, message)
      sendTo(turn, through, { kind: 'relay', to, message })
  }
}
