import type { GroupId } from '@kvorum/model'
import { SPLIT_BASE } from '@kvorum/machine'
import { descriptorOf, placedShard, type ShardDescriptor } from '@kvorum/placement'
import { areClaimsKnown, hasState } from '../state/groupMachine.js'
import { metaOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'

/**
 * A split is committed by replicas that have it in their logs, and some may not have applied it. Until a majority has the right
 * half, such a replica may hold its second copy, and a snapshot of the left half would delete that. So the left half keeps
 * its log until then, and is not merged away. See docs/decisions/0036-never-a-single-copy.md.
 *
 * Part of the duties. A replica awaits its right halves from its start, a split or a snapshot on, until this says otherwise.
 */
export function confirmRightHalves({ state }: Turn): void {
  const waiting: Group[] = []
  for (const group of state.groups.values()) if (group.awaitsRightHalf && hasState(group)) waiting.push(group)
  if (waiting.length === 0 || !areClaimsKnown(state)) return
  const lefts = leftsOfUnconfirmed(state)
  for (const group of waiting) group.awaitsRightHalf = lefts.has(group.id) || isAheadOfMap(state, group)
}

/** Then the map may not list the right half yet. The keys do not tell: the shard may have absorbed others before it was split. */
function isAheadOfMap({ shards }: NodeState, { id, machine }: Group): boolean {
  const mapped = descriptorOf(shards, id)
  return mapped === undefined || mapped.epoch < machine.shard!.epoch
}

/** Ids only grow, so a shard was split from the nearest one before it that has a lower id. */
function leftsOfUnconfirmed(state: NodeState): ReadonlySet<GroupId> {
  const lefts = new Set<GroupId>()
  const older: GroupId[] = []
  for (const shard of state.shards.shards) {
    while (older.length > 0 && older.at(-1)! > shard.group) older.pop()
    if (older.length > 0 && !isConfirmed(state, shard)) lefts.add(older.at(-1)!)
    older.push(shard.group)
  }
  return lefts
}

/** Only a replica that has applied the split can take the right half's first entry, so its commit proves a majority. */
function isConfirmed(state: NodeState, shard: ShardDescriptor): boolean {
  if (shard.epoch === FOUNDED || hasLeft(state, shard)) return true
  const right = state.groups.get(shard.group)
  if (right === undefined) return false
  // With a damaged log it would never tell.
  return right.raft === null ? right.quarantined !== null : right.raft.commit > SPLIT_BASE.index
}

/** The epoch of a shard that no split has made. */
const FOUNDED = 1

/** A shard that has moved or was absorbed has committed entries. */
function hasLeft(state: NodeState, { group, replicas }: ShardDescriptor): boolean {
  if (state.replicas.dissolved.has(group) || state.replicas.retired.has(group)) return true
  const meta = metaOf(state)
  if (meta === null || placedShard(meta, group) === undefined) return false
  return replicas.every(({ node }) => node !== state.options.self)
}
