import type { Level, LogBase, Millis, NodeId } from '@kvorum/model'
import { hasReady, isQuietWrite, type Message, type Persist } from '@kvorum/raft'
import { routeMessages, stepGroup } from './consensus/consensus.js'
import { admissionRecorded, peerRecorded } from './members/identity.js'
import { levelKept } from './members/levels.js'
import { isReachedDirectly } from './members/ways.js'
import { collectReady } from './settle.js'
import { nodeOfReplica } from './state/membership.js'
import type { Group, NodeState, Turn } from './state/state.js'
import type { Parcel, PeerRecord, PersistOrder } from './state/types.js'
import { essentialPart, roomRanOut } from './store/diskRoom.js'
import { countAppended } from './store/logBytes.js'
import { noteWrite } from './upkeep/slowness.js'

interface Written {
  readonly group: Group
  /** What stands on the write... */
  readonly after: readonly Message[]
  /** ...and what of it needs a turn to leave. */
  readonly byTurn: readonly Message[]
}

/**
 * Group commit: at most one write is out, with everything all groups had to say; what comes meanwhile is
 * collected for the next. Messages that stand on a write leave when it is durable.
 */
export interface Persisting {
  out: {
    readonly order: PersistOrder
    readonly orderedAt: Millis
    readonly groups: readonly Written[]
    /** See DiskRoom. */
    readonly clientBytes: number
  } | null
  /** Groups with something to write while the disk was busy. */
  readonly pending: Set<Group>
  /** Logs of replicas that have ended, and up to where they can go. */
  readonly released: Map<Group['id'], LogBase>
  /** Identities to write down with the next order. */
  peers: PeerRecord[]
  admit: boolean
  /** The level to mark the directory with; null: none. */
  level: Level | null
  /** The disk was full: nothing is ordered before this time. */
  retryAt: Millis
}

export const createPersisting = (): Persisting => ({
  out: null,
  pending: new Set(),
  released: new Map(),
  peers: [],
  admit: false,
  level: null,
  retryAt: 0,
})

const RETRY_MS = 500

/** Orders the next write, if the disk is free and there is something to write. */
export function orderPersist(turn: Turn): void {
  const { persisting, counters, diskRoom } = turn.state
  if (persisting.out !== null || turn.now < persisting.retryAt || !hasWork(persisting)) return
  const groups: Written[] = []
  const writes: { group: Group['id']; persist: Persist }[] = []
  let clientBytes = 0
  for (const group of persisting.pending) {
    if (group.raft === null || !hasReady(group.raft, true)) continue
    const part = group.splitUnsynced
      ? { upTo: group.raft.submitted, clientBytes: 0 }
      : essentialPart(turn.state, group)
    const ready = collectReady(turn, group, true, part.upTo)
    if (ready.persist === null) continue
    clientBytes += part.clientBytes
    writes.push({ group: group.id, persist: ready.persist })
    const after = ready.sendAfterPersist
    groups.push({ group, after, byTurn: acknowledge(turn, group, after) })
  }
  persisting.pending.clear()
  for (const [group, base] of persisting.released)
    writes.push({ group, persist: { hardState: null, entries: [], reset: { base, keep: true } } })
  if (persisting.released.size > 0) persisting.released.clear()
  if (writes.length === 0 && persisting.peers.length === 0 && !persisting.admit && persisting.level === null)
    return
  const { peers, admit: admitted, level } = persisting
  const essential = diskRoom.room === 'full' || writes.every(({ persist }) => persist.entries.length === 0)
  const order = { groups: writes, peers, admitted, level, essential }
  persisting.out = { order, orderedAt: turn.now, groups, clientBytes }
  persisting.peers = []
  persisting.admit = false
  persisting.level = null
  turn.out.persist = order
  counters.persists++
}

const hasWork = ({ pending, released, peers, admit, level }: Persisting): boolean =>
  pending.size > 0 || released.size > 0 || peers.length > 0 || admit || level !== null

/** Acknowledgements leave by themselves when the disk has what they speak of. Returns the other messages. */
function acknowledge(turn: Turn, group: Group, messages: readonly Message[]): readonly Message[] {
  return messages.filter(message => {
    const node = message.kind === 'appendReply' ? nodeOfReplica(group, message.to) : null
    if (node === null || !isReachedDirectly(turn.state, node)) return true
    sendWhenDurable(turn, node, { kind: 'raft', group: group.id, message })
    return false
  })
}

/** What all groups say to one peer leaves in one write to its socket. */
function sendWhenDurable({ out }: Turn, to: NodeId, parcel: Parcel): void {
  const sending = out.sendWhenDurable.find(other => other.to === to)
  if (sending === undefined) out.sendWhenDurable.push({ to, parcels: [parcel] })
  else sending.parcels.push(parcel)
}

/** Whether somebody waits to hear that the write is durable; if not, that may be told together with what comes next. */
export const isWriteAwaited = ({ persisting: { out, pending } }: NodeState): boolean =>
  out === null ||
  pending.size > 0 ||
  out.order.peers.length > 0 ||
  out.order.admitted ||
  out.order.level !== null ||
  out.groups.some(({ group: { raft }, byTurn }) => byTurn.length > 0 || raft === null || !isQuietWrite(raft))

export function persisted(turn: Turn, tookMs: Millis): void {
  const { persisting } = turn.state
  const done = persisting.out
  if (done === null) return
  persisting.out = null
  noteWrite(turn, tookMs)
  // The log frees segments only by the bases that it has written.
  turn.out.purgeLog ||= done.order.groups.some(({ persist }) => persist.reset !== null)
  turn.state.diskRoom.clientBytes += done.clientBytes
  for (const record of done.order.peers) peerRecorded(turn, record)
  if (done.order.admitted) admissionRecorded(turn)
  if (done.order.level !== null) levelKept(turn, done.order.level)
  done.groups.forEach(({ group, byTurn }, i) => {
    countAppended(group.logBytes, done.order.groups[i]!.persist.entries)
    stepGroup(turn, group, { kind: 'persisted' })
    routeMessages(turn, group, byTurn)
  })
}

/**
 * No room on the disk: nothing of the order counts, and all of it is to be written still. What cannot wait goes first, and
 * with the reserve; the rest when there is room.
 */
export function persistRefused(turn: Turn): void {
  const { persisting } = turn.state
  const refused = persisting.out
  if (refused === null) return
  const { order, groups } = refused
  persisting.out = null
  persisting.peers = [...order.peers, ...persisting.peers]
  for (const { group, persist } of order.groups.slice(groups.length))
    if (!persisting.released.has(group)) persisting.released.set(group, persist.reset!.base)
  persisting.admit ||= order.admitted
  persisting.level ??= order.level
  if (order.essential) persisting.retryAt = turn.now + RETRY_MS
  for (const { group, after } of groups) stepGroup(turn, group, { kind: 'persistRefused', after })
  roomRanOut(turn)
}

export const nextPersist = ({ persisting }: NodeState): Millis =>
  persisting.out === null && persisting.pending.size > 0 ? persisting.retryAt : Infinity
