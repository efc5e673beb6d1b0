import {
  FIRST_LEVEL,
  LEVEL,
  META_GROUP,
  type Level,
  type Member,
  type Millis,
  type NodeId,
  type ReplicaId,
} from '@kvorum/model'
import { membersIn, placedShard, wasAbsorbed, type MetaState } from '@kvorum/placement'
import type { Group, NodeState } from './state.js'

/** On which node a replica of this group lives; null when the configuration does not name it and nobody spoke for it. */
export function nodeOfReplica(group: Group, replica: ReplicaId): NodeId | null {
  // Asked for every message.
  if (group.raft !== null) {
    for (const placed of group.raft.config.replicas) if (placed.id === replica) return placed.node
  }
  return group.heard.get(replica) ?? null
}

/** The node of the group's leader; null when no leader is known. */
export function leaderNode(group: Group): NodeId | null {
  return group.raft === null || group.raft.leader === 0 ? null : nodeOfReplica(group, group.raft.leader)
}

/** The node that leads the members' group; null when none is known. */
export function metaLeader(state: NodeState): NodeId | null {
  const meta = state.groups.get(META_GROUP)
  return meta === undefined ? null : leaderNode(meta)
}

/** Whether this node leads the group. It may be deposed and not know it: reads prove it by a round. */
export const leads = (group: Group): boolean => group.raft?.role === 'leader'

/** What this node has applied of the meta group; null: nothing yet. */
export const metaOf = (state: NodeState): MetaState | null =>
  state.groups.get(META_GROUP)?.machine.meta ?? null

/** Whether the meta group has this member's name, URLs and version, which it announces at its first start. */
export const isAnnounced = (state: NodeState): boolean =>
  metaOf(state)?.nodes.some(({ id, serverVersion }) => id === state.options.self && serverVersion !== '') ===
  true

/** Whether the shard was merged into another one, as far as this node has applied the meta group. */
export function isAbsorbed(state: NodeState, id: Group['id']): boolean {
  const meta = metaOf(state)
  return meta !== null && wasAbsorbed(meta, id)
}

/** Whether a move is bringing the replica to this node, and it does not vote yet. */
export function isArriving(state: NodeState, { id, raft, replica, rangeLost }: Group): boolean {
  if (rangeLost || raft?.config.voters.includes(replica) === true) return false
  const meta = metaOf(state)
  return meta !== null && placedShard(meta, id)?.settled === false
}

/** What all members know, as far as this node has applied it: it may be used. */
export const levelInUse = (state: NodeState): Level => metaOf(state)?.level ?? FIRST_LEVEL

/**
 * Whether kinds and formats of `level` may be used now. Where not, the cluster is asked to get there: whoever asks does
 * it the old way for now, or asks again.
 */
export function mayUse(state: NodeState, level: Level): boolean {
  if (levelInUse(state) >= level) return true
  state.levels.wanted = Math.max(state.levels.wanted, level)
  return false
}

/** A barrier on the meta group that a leader of `term` asked for has been passed. */
export function membersKnown(state: NodeState, id: Group['id'], term: number): void {
  const group = state.groups.get(id)
  if (group !== undefined) group.members.term = term
}

/** The cluster's members as the meta group's state has them on this node. */
export function membersOf(state: NodeState): Member[] {
  const meta = metaOf(state)
  return meta === null ? [] : membersIn(meta)
}

/** This node is slow, short of disk space or stopping. It would hand a leadership straight back, and each transfer blocks writes. */
export const shouldNotLead = ({ slowness, diskRoom, draining }: NodeState): boolean =>
  slowness.cause !== null || diskRoom.room !== 'enough' || draining

/** Another member that is there and has not said that it should not lead. */
export function isWell({ peers }: NodeState, now: Millis, node: NodeId | null): boolean {
  const peer = node === null ? undefined : peers.get(node)
  return peer !== undefined && peer.connected && peer.trusted && now >= peer.slowUntil
}

/** Whether the members' log has this node as a learner; its groups may be slower to make a voter of it. */
export const isLearnerMember = (state: NodeState): boolean =>
  metaOf(state)?.nodes.some(({ id, learner }) => learner && id === state.options.self) ?? false

/** Where shards are placed, some members only learn from the meta group, and vote in shards. */
export const isPlacing = (state: NodeState): boolean => (metaOf(state)?.placement.replicas ?? 0) > 0

/** Whether the oracle gives revisions, as far as this node knows. There is no way back. */
export function inOracleMode(state: NodeState): boolean {
  if (metaOf(state)?.ceiling != null) return true
  const first = state.shards.shards[0]
  if (first === undefined) return false
  return state.groups.get(first.group)?.machine.revisions.mode.kind === 'oracle'
}

/**
 * The map already has several shards, but no replica here says yet that the oracle gives revisions. The node is still loading or
 * fetching its state, or it has heard of the first split from a refusal.
 */
export function awaitsOracleMode(state: NodeState): boolean {
  const { shards } = state.shards
  return shards.length > 1 && !inOracleMode(state) && (metaOf(state) === null || shards[0]!.epoch > 1)
}

/** The level of this node's release. */
export const levelOf = ({ options }: NodeState): Level => options.level ?? LEVEL
