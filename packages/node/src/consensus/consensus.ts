import type { GroupId, Index, NodeId, ReplicaId } from '@kvorum/model'
import { step, transferLeadership, type Message, type RaftEvent } from '@kvorum/raft'
import { isUnchecked } from '../state/checking.js'
import { nodeOfReplica } from '../state/membership.js'
import { sendTo, type Group, type Turn } from '../state/state.js'
import { gatherBeat, isBeat, isCrowded } from './beatOutbox.js'
import { keepEarly } from './earlyMessages.js'
import { takenPart } from './withheld.js'
import { stopIfEntriesLost } from './lostEntries.js'

/** Everything that goes into raft goes through here; what comes out of it is collected in settle.ts. */
export function stepGroup(turn: Turn, group: Group, event: RaftEvent): void {
  if (group.raft === null) return
  step(group.raft, event)
  turn.touched.add(group)
}

export function receiveRaft(turn: Turn, from: NodeId, groupId: GroupId, message: Message): void {
  const group = receivedBy(turn, from, groupId, message)
  if (group === null) return
  if (message.kind === 'timeoutNow') group.handoverTerm = message.term + 1
  else if (message.kind === 'vote' && message.transfer) group.handoverTerm = message.term
  const taken = message.kind === 'append' ? takenPart(turn, group, message) : message
  if (taken !== null) stepGroup(turn, group, { kind: 'receive', now: turn.now, message: taken })
}

/** Whom the message is for; null: nobody here, it does not come from where its sender lives, or it has stopped this node. */
export function receivedBy(turn: Turn, from: NodeId, groupId: GroupId, message: Message): Group | null {
  const group = turn.state.groups.get(groupId)
  if (group === undefined) keepEarly(turn, from, groupId, message)
  if (group === undefined || group.raft === null || message.to !== group.replica) return null
  const known = nodeOfReplica(group, message.from)
  if (known !== null && known !== from) return null
  if (stopIfEntriesLost(turn, group, message)) return null
  // A leader may be one that this replica's log does not tell of yet, and wants an answer all the same.
  if (known === null) remember(group, message.from, from)
  return group
}

const HEARD_MAX = 64

/** The oldest makes room: after many moves, a new leader must still be answered. */
function remember({ heard }: Group, replica: ReplicaId, node: NodeId): void {
  if (heard.size >= HEARD_MAX) heard.delete(heard.keys().next().value!)
  heard.set(replica, node)
}

/**
 * Sends raft's messages to the nodes where their receivers live. What has not been compared yet is not offered to
 * others: whoever took it would have the same, and be the majority that says it is right.
 */
export function routeMessages(turn: Turn, group: Group, messages: readonly Message[]): void {
  for (const message of messages) {
    if (message.kind === 'snapshot' && isUnchecked(group)) continue
    const node = nodeOfReplica(group, message.to)
    if (node === null) continue
    if (isBeat(message) && isCrowded(turn.state)) gatherBeat(turn, node, { group: group.id, message })
    else sendTo(turn, node, { kind: 'raft', group: group.id, message })
  }
}

/** In election timeouts. */
const LEADS_AGAIN_FOR = 10

/**
 * `handOver`, for a replica that goes for good. The other may not reach enough voters to be elected, and then this one leads
 * again: it goes on for a while, so that the group can write and change its members.
 */
export function makeWay(turn: Turn, group: Group, suits?: (node: NodeId | null) => boolean): boolean {
  if (turn.now < group.makesWayAt) return false
  if (!handOver(turn, group, suits)) return false
  const { electionTimeoutMs } = turn.state.options
  if (group.raft?.transfer != null) group.makesWayAt = turn.now + LEADS_AGAIN_FOR * electionTimeoutMs
  return true
}

/**
 * Gives the group's leadership to the best other voter that `suits`, if this node leads. Returns whether it does
 * (still).
 */
export function handOver(
  turn: Turn,
  group: Group,
  suits: (node: NodeId | null) => boolean = () => true,
): boolean {
  const { raft } = group
  if (raft === null || raft.role !== 'leader') return false
  if (raft.transfer !== null) return true
  const matchOf = (voter: ReplicaId): Index => raft.progress.get(voter)?.match ?? 0
  // While it waits for one that is behind, a leader takes nothing. Whose disk is full may never catch up.
  const least = turn.state.diskRoom.room === 'enough' ? 0 : raft.lastIndex
  const candidates = raft.config.voters
    .filter(voter => voter !== raft.id && matchOf(voter) >= least)
    .filter(voter => suits(nodeOfReplica(group, voter)))
    .sort((a, b) => matchOf(b) - matchOf(a))
  for (const candidate of candidates) {
    // One without state would give it back, perhaps to this node.
    if (raft.progress.get(candidate)?.hasState !== true) continue
    if (transferLeadership(raft, turn.now, candidate) === null) {
      turn.touched.add(group)
      return true
    }
  }
  return candidates.length > 0
}
