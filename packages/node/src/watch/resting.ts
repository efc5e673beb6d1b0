import type { NodeState } from '../state/state.js'
import { isUnused, type ShardHub } from './hub.js'
import { servedMachine } from './hubState.js'
import { isCaughtUp, type Merging } from './merging.js'
import type { RemoteReading } from './remoteHub.js'

/**
 * Whether a turn has nothing to do for a hub. A node can have a hub for each of its shards, and most turns concern only a few of
 * them, so this check must not allocate.
 */
export function isResting(state: NodeState, hub: ShardHub): boolean {
  const { merging, remote } = hub
  if (merging === null || isUnused(hub) || !isCaughtUp(merging)) return false
  return remote === null ? knowsReplicas(state, merging) : awaitsLeaders(remote, merging)
}

/** The hub has heard of everything that the replicas on this node have applied. */
function knowsReplicas(state: NodeState, { watch, wanted }: Merging): boolean {
  for (const { group, stream } of watch.streams) {
    const machine = servedMachine(state, group)
    if (machine?.shard == null || state.hub.news.has(group)) return false
    if (machine.applied > stream.applied || machine.shard.compactRevision > wanted) return false
  }
  return true
}

/** The hub has passed on everything that the leaders have said, and each of them has been asked for more. */
function awaitsLeaders({ shards, told }: RemoteReading, { watch }: Merging): boolean {
  if (told === null || told < watch.emitted) return false
  for (const { asking, promised } of shards)
    if (!asking.has('follow') || promised === null || promised.revision > watch.emitted) return false
  return true
}
