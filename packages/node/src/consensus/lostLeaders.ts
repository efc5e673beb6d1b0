import type { Millis, NodeId } from '@kvorum/model'
import type { Raft } from '@kvorum/raft'
import type { Peer } from '../members/identity.js'
import { isUnchecked } from '../state/checking.js'
import { isLagging } from '../state/lag.js'
import { leaderNode, shouldNotLead } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { stepGroup } from './consensus.js'

/**
 * When a process ends, its connections close at once. So the followers of a member that is no longer reached, directly or through
 * another, do not wait for the election timeout. They give it a moment to reconnect, and then campaign a heartbeat apart, so that
 * they do not split the vote. Usually the first one wins, and the others never start.
 */

/**
 * In heartbeats. If the peer had been silent for longer, our transport timed out, and the peer may only be paused. It then gets the
 * whole election timeout, which can be longer than the transport's.
 */
const HEARD_WITHIN = 4
/** In heartbeats. A leader that we cannot reach may still reach us. */
const SILENT_FOR = 1.5

/** There is no way to it, and not because it fell silent: its process has ended, or it cannot be dialled. */
export const isLost = ({ options }: NodeState, { connected, way, heardAt }: Peer): boolean =>
  !connected && way.lostAt - heardAt < HEARD_WITHIN * options.heartbeatMs

/** How long a lost peer gets to come back. */
export const lostPeerWait = ({ options }: NodeState): Millis =>
  Math.max(options.limits.lostPeerWaitMs, SILENT_FOR * options.heartbeatMs)

const isEnabled = (state: NodeState): boolean => lostPeerWait(state) !== Infinity

/** A connection has closed, here or at a member that relays. The duties find out what follows from it, and tell the others. */
export function lookForLostLeaders({ state, now }: Turn): void {
  if (isEnabled(state)) state.duties.due = Math.min(state.duties.due, now)
}

/** Repeated with every heartbeat: a message that was still on its way ends a follower's doubt. */
export function doubtLostLeaders(turn: Turn): void {
  const { state, now } = turn
  const lost = lostPeers(state)
  if (lost.size === 0 || !isEnabled(state)) return
  for (const group of state.groups.values()) {
    const { raft } = group
    if (raft === null || raft.doubtsLeader || !lost.has(leaderNode(group))) continue
    const waitMs = lostPeerWait(state) + placeInLine(state, group, raft) * state.options.heartbeatMs
    stepGroup(turn, group, { kind: 'leaderLost', now, waitMs })
  }
}

/** The peer has accepted a new connection. Its next heartbeat may be too late to stop an election. */
export function trustLeadersAgain(turn: Turn, node: NodeId): void {
  for (const group of turn.state.groups.values()) {
    if (group.raft?.doubtsLeader === true && leaderNode(group) === node)
      stepGroup(turn, group, { kind: 'leaderFound' })
  }
}

function lostPeers(state: NodeState): ReadonlySet<NodeId | null> {
  const lost = new Set<NodeId>()
  for (const peer of state.peers.values()) if (isLost(state, peer)) lost.add(peer.node)
  return lost
}

/**
 * 0 for the voter that campaigns first. With several shards the line starts at another voter for each group, which shares out the
 * leaderships. An only shard has the same line as the meta group, whose leader it follows.
 */
function placeInLine(state: NodeState, group: Group, { config }: Raft): number {
  const { options, shards, peers } = state
  const isThere = (node: NodeId): boolean => node === options.self || peers.get(node)?.connected === true
  const line = config.replicas.filter(({ id, node }) => config.voters.includes(id) && isThere(node))
  if (line.length === 0) return 0
  const ahead = line.filter(({ node }) => node < options.self).length
  const isOnly = shards.shards.length === 1
  const place = (ahead + (isOnly ? 0 : group.id)) % line.length
  const isReady = (isOnly ? [...state.groups.values()] : [group]).every(each => canServe(state, each))
  return isReady ? place : line.length + place
}

const canServe = (state: NodeState, group: Group): boolean =>
  !shouldNotLead(state) && !isLagging(group) && !isUnchecked(group)
