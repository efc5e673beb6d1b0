import { META_GROUP, type GroupId, type NodeId } from '@kvorum/model'
import { formerMember, mayCountFormer } from '@kvorum/placement'
import { configAt, isVoter } from '@kvorum/raft'
import { isLearnerMember, metaOf } from '../state/membership.js'
import type { Group, NodeState } from '../state/state.js'

/** Whether some group may still need a removed member, as far as this node can tell from its own replicas. */

export const isRemoved = ({ roster, options }: NodeState): boolean => roster.removed.includes(options.self)

/** Whether a group of this node still names it, in what is in force, committed or applied. */
export const isCounted = (state: NodeState, node: NodeId): boolean =>
  [...state.groups.values()].some(group => countsIn(group, node))

/** The same of the groups of other nodes too, as far as it is known here that they do not. */
export const mayBeCounted = (state: NodeState, node: NodeId): boolean =>
  !hasAppliedRemoval(state, node) ||
  isCounted(state, node) ||
  mayBeCountedUnseen(state, node) ||
  lacksShard(state) ||
  [...state.groups.values()].some(group => mayLag(state, group))

/** A peer's roster is not enough. The meta group lets a member go last, but a replica from before the member joined never had it. */
function hasAppliedRemoval(state: NodeState, node: NodeId): boolean {
  const meta = metaOf(state)
  return meta !== null && formerMember(meta, node) !== undefined
}

/**
 * Whether a shard that belongs on every member has no replica here yet. A snapshot from after a split leaves the right half
 * out, and that half may count members that the left has let go.
 */
function lacksShard(state: NodeState): boolean {
  const meta = metaOf(state)
  if (meta === null || meta.placement.shards.length > 0) return false
  const lacks = (group: GroupId): boolean => !state.groups.has(group)
  return (
    meta.shards.shards.some(({ group }) => lacks(group)) || meta.operations.some(({ right }) => lacks(right))
  )
}

/**
 * A replica that is behind may never have heard of a member that votes by now. The signs are that the replica has no vote
 * itself yet, or that it has missed a removal. They say nothing on a removed member, nor does the first on a learner.
 */
function mayLag(state: NodeState, { raft }: Group): boolean {
  const isPlaced = (metaOf(state)?.placement.shards.length ?? 0) > 0
  if (raft === null || isPlaced || isRemoved(state)) return false
  const { config } = raft
  if (!isVoter(config, raft.id) && !isLearnerMember(state)) return true
  return config.replicas.some(({ id, node }) => isVoter(config, id) && state.roster.removed.includes(node))
}

/** This node does not see the shards that are placed elsewhere. Once it is removed itself, it may not see any: they go on without it. */
function mayBeCountedUnseen(state: NodeState, node: NodeId): boolean {
  const meta = metaOf(state)
  return isRemoved(state) || (meta !== null && mayCountFormer(meta, node))
}

/**
 * Whether a group but that of the members may need it. One that is not there helps nobody: it is not kept among those
 * who decide about members.
 */
export function isNeededElsewhere(state: NodeState, node: NodeId): boolean {
  const isThere = state.peers.get(node)?.connected === true
  if ((isThere && mayBeCountedUnseen(state, node)) || lacksShard(state)) return true
  return [...state.groups.values()].some(
    group => group.id !== META_GROUP && (countsIn(group, node) || mayLag(state, group)),
  )
}

export const isNamed = (groups: Iterable<Group>, node: NodeId): boolean =>
  [...groups].some(group => group.raft !== null && !group.raft.lost && countsIn(group, node))

function countsIn({ raft, machine, quarantined }: Group, node: NodeId): boolean {
  if (raft === null) return quarantined === null
  // Without state, what the group has decided since is not known here.
  if (raft.lost) return true
  const names = (replicas: readonly { readonly node: NodeId }[]): boolean =>
    replicas.some(replica => replica.node === node)
  // A split that is still to be applied gives the new shard the members of its time.
  if (machine.kind === 'shard' && names(machine.config?.value.replicas ?? [])) return true
  return names(raft.config.replicas) || names(configAt(raft, raft.commit).replicas)
}
