import {
  FIRST_LEVEL,
  LIMITS,
  type BootIdentity,
  type Level,
  type Millis,
  type NodeId,
  type PeerRefusal,
  type RosterMember,
} from '@kvorum/model'
import { NO_INCARNATION } from '@kvorum/placement'
import { step } from '@kvorum/raft'
import { createTakenRequests, type TakenRequests } from '../requests/takenRequests.js'
import { levelOf } from '../state/membership.js'
import { fatal, note, sendTo, type Turn } from '../state/state.js'
import type { PeerRecord } from '../state/types.js'
import { isSeated, memberOfRoster, tellRoster } from './rosterView.js'
import { createWay, type Way } from './way.js'

/**
 * Who may speak. A data directory has an incarnation (random, made with the directory), counts its starts, and
 * draws a nonce per start. On every connection both sides say hello; a node writes down what it was told before
 * it listens to anything else from that peer, then answers welcome.
 *
 *     dialer: hello(identity) ----> record it durably (or refuse) ----> welcome(identity)
 *
 * A directory that is new votes and acknowledges only after a majority of the *other* members has welcomed it.
 * Any earlier directory of the same member needed such a majority as well, and two majorities share a node: so
 * a member that lost its directory is recognised, and refused, before it can vote or acknowledge a second time.
 * An older or a copied directory is recognised by its start count and nonce.
 *
 * A member that was added later needs no majority: the meta group's log binds one directory to it, for ever, and
 * it is welcomed only once that is applied. So one welcome proves that no other directory ever had one.
 */
export interface Peer {
  readonly node: NodeId
  /** Where it is reached, as the log has it. */
  urls: readonly string[]
  /** Where it is reached by its own word, when it last said hello. */
  said: readonly string[]
  /** It is reached, directly or through another member. */
  connected: boolean
  readonly way: Way
  /** What this peer showed last, as far as it is durable here; null: never seen. */
  record: PeerRecord | null
  /** A hello is being written down. */
  recording: PeerRecord | null
  /** Its present start is known durably: it is listened to. */
  trusted: boolean
  /** It has welcomed this node's present start: it listens. It does so again after a restart, from what it wrote down. */
  listens: boolean
  /** What it knows, as it said last; the first one while it is away. It need not be known to this release. */
  level: Level
  /** The level in its newest hello; null: none has arrived. Unlike a welcome, a hello says which start it comes from. */
  helloLevel: Level | null
  /** The highest level that something there wants to use. */
  wanted: Level
  /** What its directory is marked with: no release that does not know that can open it. */
  kept: Level
  /** It has said that it is slow, and is taken for it until then. */
  slowUntil: Millis
  /** When its last message arrived. */
  heardAt: Millis
  /** When the data check at the start last gave up waiting for it. */
  givenUpAt: Millis
  /** Requests that it sent on to this node. */
  readonly taken: TakenRequests
}

export interface Admission {
  /** This directory may vote. */
  admitted: boolean
  /** The admission is being written down. */
  recording: boolean
  readonly welcomedBy: Set<NodeId>
  /** Whose welcomes count, and how many are needed. */
  readonly others: readonly NodeId[] | 'any'
}

export const createPeer = (node: NodeId, urls: readonly string[], record: PeerRecord | null): Peer => ({
  node,
  urls,
  said: [],
  connected: false,
  way: createWay(),
  record,
  recording: null,
  trusted: false,
  listens: false,
  level: FIRST_LEVEL,
  helloLevel: null,
  wanted: FIRST_LEVEL,
  kept: FIRST_LEVEL,
  slowUntil: -Infinity,
  heardAt: -Infinity,
  givenUpAt: -Infinity,
  taken: createTakenRequests(),
})

/** First on every way to a peer. */
export function introduce(turn: Turn, peer: Peer): void {
  const { state } = turn
  sendTo(turn, peer.node, {
    kind: 'hello',
    cluster: state.options.cluster,
    node: state.options.self,
    identity: state.identity,
    peerUrls: sayable(state.options.peerUrls ?? []),
    level: levelOf(state),
  })
  // A welcome may have been due while there was no way to send it.
  if (peer.trusted && peer.record !== null) welcome(turn, peer.record)
}

const sayable = (urls: readonly string[]): readonly string[] =>
  urls.filter(({ length }) => length <= LIMITS.peerUrlCharactersMax).slice(0, LIMITS.peerUrlsSaidMax)

/**
 * False: it is not who is known here by that name, and has been told so: on the connection that brought its word, or
 * `through` the member that did.
 */
export function receiveHello(
  turn: Turn,
  from: NodeId,
  identity: BootIdentity,
  through: NodeId | null = null,
): boolean {
  const peer = turn.state.peers.get(from)
  if (peer === undefined) return false
  const known = peer.recording ?? peer.record
  const refusal = judge(known, identity, memberOfRoster(turn.state, from))
  if (refusal !== null) {
    peer.trusted = false
    note(turn, 'warn', 'Refused a member because of its data directory', {
      member: from.toString(16),
      reason: refusal,
    })
    const refused = { kind: 'refused', reason: refusal, identity } as const
    if (through === null) sendTo(turn, from, refused)
    else sendTo(turn, through, { kind: 'relay', to: from, message: refused })
    return false
  }
  if (peer.record !== null && sameBoot(peer.record, identity)) {
    trust(turn, peer, peer.record)
    return true
  }
  // Also where an earlier start was trusted: if this node forgot the newer one, it would take the earlier one again.
  peer.trusted = false
  if (peer.recording !== null && sameBoot(peer.recording, identity)) return true
  peer.way.reaches = new Map()
  peer.slowUntil = -Infinity
  peer.recording = { node: from, ...identity }
  turn.state.persisting.peers.push(peer.recording)
  return true
}

/** The peer's identity is durable here. It may have started again meanwhile, which is not durable yet. */
export function peerRecorded(turn: Turn, record: PeerRecord): void {
  const peer = turn.state.peers.get(record.node)
  if (peer === undefined) return
  peer.record = record
  turn.state.peerRecords.set(record.node, record)
  if (peer.recording !== null && peer.recording !== record) return
  peer.recording = null
  trust(turn, peer, record)
}

function trust(turn: Turn, peer: Peer, record: PeerRecord): void {
  peer.trusted = true
  tellRoster(turn, record.node)
  welcome(turn, record)
}

function welcome(turn: Turn, { node, incarnation, boot, nonce }: PeerRecord): void {
  if (!isSeated(turn.state, node, incarnation)) return
  sendTo(turn, node, { kind: 'welcome', identity: { incarnation, boot, nonce }, level: levelOf(turn.state) })
}

/** The log may have let somebody in who waits for that. */
export function welcomeTrusted(turn: Turn): void {
  for (const { trusted, connected, record } of turn.state.peers.values()) {
    if (trusted && connected && record !== null) welcome(turn, record)
  }
}

export function receiveWelcome(turn: Turn, from: NodeId, identity: BootIdentity, level: Level): void {
  const { state } = turn
  if (identity.incarnation !== state.identity.incarnation) return
  const peer = state.peers.get(from)
  if (peer !== undefined) peer.level = level
  if (peer !== undefined && sameBoot(state.identity, identity)) peer.listens = true
  // An earlier roster may have left before there was a connection, or arrived before the peer listened.
  if (peer?.trusted === true) tellRoster(turn, from)
  state.admission.welcomedBy.add(from)
  considerAdmission(turn)
}

/** Called again after every welcome and once at the start (a single member needs nobody's). */
export function considerAdmission(turn: Turn): void {
  const { admission, persisting } = turn.state
  if (admission.admitted || admission.recording || !isWelcome(admission)) return
  admission.recording = true
  persisting.admit = true
}

function isWelcome({ others, welcomedBy }: Admission): boolean {
  if (others === 'any') return welcomedBy.size > 0
  return others.filter(node => welcomedBy.has(node)).length >= welcomesNeeded(others)
}

const welcomesNeeded = ({ length }: readonly NodeId[]): number =>
  length === 0 ? 0 : Math.floor(length / 2) + 1

/** Why a directory may not vote yet. Operators expect a majority to be enough, so it says how many members are needed. */
export const admissionProblem = ({ others }: Admission): string =>
  others === 'any'
    ? 'not yet accepted by another member: check that the others can reach its peer URL'
    : `not yet accepted by the other members: a cluster's first start needs ${welcomesNeeded(others) + 1} of its ${others.length + 1} members`

export function admissionRecorded(turn: Turn): void {
  const { state } = turn
  state.admission.recording = false
  state.admission.admitted = true
  note(
    turn,
    'info',
    'The other members accepted this data directory: this member now takes part in the cluster',
    {},
  )
  for (const group of state.groups.values()) {
    if (group.raft === null) continue
    step(group.raft, { kind: 'admitted' })
    turn.touched.add(group)
  }
}

/** Another member refused `identity`. That is not this start where two processes say that they are this node. */
export function receiveRefused(turn: Turn, from: NodeId, reason: PeerRefusal, identity: BootIdentity): void {
  if (sameBoot(turn.state.identity, identity)) receiveRefusal(turn, from, reason)
}

/** The other member may be the one at fault, so this node keeps running. */
export const isOnlyLogged = (reason: PeerRefusal): boolean =>
  reason === 'unknownMember' || reason === 'otherCluster'

/** Another member will not have this directory. Only its own directory can be at fault, so the node ends. */
export function receiveRefusal(turn: Turn, from: NodeId, reason: PeerRefusal): void {
  const sentence = REFUSAL_SENTENCES[reason]
  if (isOnlyLogged(reason)) {
    // A removed member is dialled for as long as a shard counts it, and another server may have taken its address.
    if (!turn.state.roster.removed.includes(from)) note(turn, 'warn', sentence, { member: from.toString(16) })
    return
  }
  fatal(turn, sentence)
}

const WAY_BACK =
  'Start the member with the directory of its last run, or replace it with a new member that has an empty directory: `kvorum member replace`.'

/** One sentence per refusal, naming the way back. */
export const REFUSAL_SENTENCES: Readonly<Record<PeerRefusal, string>> = {
  otherCluster:
    'A member refused this node because it belongs to another cluster. Check that every member was first started with the same --initial-cluster, --initial-cluster-token, --initial-split-keys, --replicas and, if their releases differ, --level. A member that was added later needs --initial-cluster-state=existing. Both sides can log this. Only the member whose flags were wrong needs the right ones and an empty data directory.',
  unknownMember:
    'A member refused this node as an unknown member. If this continues, check --initial-cluster on both. If that member was down while all the others were replaced, replace it too.',
  otherDirectory: `The cluster knows this member with another data directory. This one was emptied or swapped, and may be missing votes and acknowledged writes. ${WAY_BACK}`,
  olderDirectory: `The cluster has seen a later state of this data directory. This one was rolled back, and may be missing votes and acknowledged writes. ${WAY_BACK}`,
  removedMember:
    'This node is stopping: the member has been permanently removed from the cluster. Its data directory cannot be used again. To add a new member, run `kvorum member add`.',
  copiedDirectory: `Another process is using, or has used, a copy of this data directory. ${WAY_BACK}`,
}

/** What the log has bound decides; a newcomer that it has not bound yet may still come with another directory. */
function judge(
  known: PeerRecord | null,
  identity: BootIdentity,
  seat: RosterMember | undefined,
): PeerRefusal | null {
  const bound = seat !== undefined && seat.incarnation !== NO_INCARNATION
  if (bound && seat.incarnation !== identity.incarnation) return 'otherDirectory'
  if (known === null) return null
  if ((bound || seat?.founder === false) && known.incarnation !== identity.incarnation) return null
  if (known.incarnation !== identity.incarnation) return 'otherDirectory'
  if (identity.boot < known.boot) return 'olderDirectory'
  if (identity.boot === known.boot && identity.nonce !== known.nonce) return 'copiedDirectory'
  return null
}

/** Whether what is said under this identity is listened to. */
export const isTrustedAs = ({ trusted, record }: Peer, identity: BootIdentity): boolean =>
  trusted && record !== null && sameBoot(record, identity)

/** What an earlier start of it said may come late through another member. */
export function isOfEarlierStart({ record, recording }: Peer, { incarnation, boot }: BootIdentity): boolean {
  const newest = recording ?? record
  return newest !== null && newest.incarnation === incarnation && boot < newest.boot
}

const sameBoot = (record: BootIdentity, identity: BootIdentity): boolean =>
  record.incarnation === identity.incarnation &&
  record.boot === identity.boot &&
  record.nonce === identity.nonce
