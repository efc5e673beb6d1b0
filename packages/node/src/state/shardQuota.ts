import type { Machine } from '@kvorum/machine'
import { metaOf } from './membership.js'
import type { Group, NodeState } from './state.js'

/** A shard's part of the quota changes in steps of such a share: each is an entry of its log. */
const STEPS = 32

/** Below this share of the quota there is room: an alarm is taken back by itself, where the operator wants that. */
export const ROOMY_SHARE = 0.9

/**
 * What the quota leaves to a shard beside the others that this node has replicas of: the bound is one over all that a
 * member holds, and a shard can only refuse by what is in its own log. 0: no bound. Rounded up to a step, so that logs
 * do not follow every write to other shards: together they may go beyond the quota by about a step.
 * `held`: what all of them have, this one included; it is asked for of many shards at a time.
 */
export function quotaLeft(state: NodeState, held: number, shard: Machine): number {
  const { quotaBytes } = state.options.maintenance
  const others = held - shard.logicalBytes - bytesToAbsorb(state, shard)
  if (quotaBytes === 0 || others === 0) return quotaBytes
  const step = Math.ceil(quotaBytes / STEPS)
  const left = Math.ceil((quotaBytes - others) / step) * step
  // 0 would be no bound at all.
  return Math.min(quotaBytes, Math.max(1, left))
}

/** The limit has to allow for them before they arrive. */
function bytesToAbsorb(state: NodeState, { group }: Machine): number {
  const merge = metaOf(state)?.merge
  return merge?.left === group ? (state.groups.get(merge.right)?.machine.shard?.logicalBytes ?? 0) : 0
}

/** Other shards have freed space, and the shard's leader is about to raise its limit. */
export function isQuotaBehind(state: NodeState, { machine: { shard } }: Group): boolean {
  if (shard === null || shard.guard.noSpace || shard.guard.quota === 0) return false
  return quotaLeft(state, bytesHeld(state), shard) > shard.guard.quota
}

/** Logical bytes of all shards that this node has replicas of. */
export function bytesHeld({ groups }: NodeState): number {
  let bytes = 0
  for (const { machine } of groups.values()) bytes += machine.shard?.logicalBytes ?? 0
  return bytes
}
