import type { NodeState, Turn } from '../state/state.js'
import { isUnused, type ShardHub } from './hub.js'
import { servedMachine } from './hubState.js'
import { isCaughtUp, type Merging } from './merging.js'
import type { RemoteReading } from './remoteHub.js'

/**
 * Whether a hub was resting, and nothing has been heard of its shards since. A node can have a hub for each of its shards, or one
 * for all, and most turns concern none of them, so this check looks at no replica. What comes without news, such as a compaction
 * or a replica that leaves, is noticed a heartbeat later. That only delays: a hub that is asleep tells its watchers nothing.
 */
export function isAsleep({ hub: all }: NodeState, hub: ShardHub): boolean {
  const { merging } = hub
  if (merging?.rested == null || isUnused(hub)) return false
  if (merging.rested.watch !== merging.watch || merging.rested.wanted !== merging.wanted) return false
  const heard = hub.remote === null ? all.news : all.remote.heard
  if (heard.size > 0) for (const id of hub.groups) if (heard.has(id)) return false
  return true
}

/** Puts the hub to sleep if it is resting, and says whether it is. */
export function fallsAsleep(state: NodeState, hub: ShardHub): boolean {
  const { merging } = hub
  if (merging === null) return false
  merging.rested = isResting(state, hub) ? { watch: merging.watch, wanted: merging.wanted } : null
  return merging.rested !== null
}

/** Wakes all hubs once a heartbeat, and says whether it has. */
export function wakeHubs({ state, now }: Turn): boolean {
  const { hub, options } = state
  if (now < hub.wakeAt) return false
  hub.wakeAt = now + options.heartbeatMs
  for (const hubs of [hub.merged, hub.remote.hubs])
    for (const { merging } of hubs.values()) if (merging !== null) merging.rested = null
  return true
}

/** Whether a turn has nothing to do for a hub. */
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
