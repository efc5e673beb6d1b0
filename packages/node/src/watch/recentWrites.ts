import type { Machine } from '@kvorum/machine'
import {
  LIMITS,
  rangeCovers,
  type Epoch,
  type GroupId,
  type KeyRange,
  type Revision,
  type ShardWrite,
} from '@kvorum/model'
import { accountEnd, accountWrite, writeOfEnd, type Ended } from '@kvorum/placement'
import type { Group, NodeState } from '../state/state.js'

/**
 * The latest revisions that went to this shard. A member that watches it from elsewhere then knows that its other shards have
 * nothing at these, and need not ask them. Kept while such a member keeps up with the shard.
 */
export interface RecentWrites {
  /** A split or merge changes it. A write of another epoch may be to a key that the follower expects in another shard. */
  readonly epoch: Epoch
  readonly writes: ShardWrite[]
  /** Unlike the shard's own revision, this also counts writes that changed nothing. */
  highest: Revision
  /** Writes since a follower last asked. */
  unasked: number
}

/** A write to this shard alone was carried out at its stamp. */
export function noteWrite(state: NodeState, group: Group, stamp: Revision): void {
  accountWrite(state.accounted, stamp)
  if (group.recentWrites !== null) remember(group, { revision: stamp, shards: ALONE })
}

const ALONE: readonly GroupId[] = []

/** A transaction has ended in this shard. */
export function noteEnd(state: NodeState, group: Group, ended: Omit<Ended, 'state'>): void {
  accountEnd(state.accounted, group.id, ended)
  const write = group.recentWrites === null ? null : writeOfEnd(ended)
  if (write !== null) remember(group, write)
}

function remember(group: Group, write: ShardWrite): void {
  const recent = group.recentWrites
  if (recent === null || recent.epoch !== group.machine.shard?.epoch) return
  recent.highest = Math.max(recent.highest, write.revision)
  if (write.shards.length <= LIMITS.followedShardsMax) recent.writes.push(write)
  if (recent.writes.length > LIMITS.followedWritesMax) recent.writes.shift()
  if (++recent.unasked > LIMITS.followedWritesMax) group.recentWrites = null
}

/** Null if the shard has keys outside the range that the follower knows of. */
export function recentWritesFor(
  group: Group,
  { epoch, range }: Machine,
  known: KeyRange,
): RecentWrites | null {
  if (!rangeCovers(known, range)) return null
  if (group.recentWrites?.epoch !== epoch) group.recentWrites = { epoch, writes: [], highest: 0, unasked: 0 }
  group.recentWrites.unasked = 0
  return group.recentWrites
}
