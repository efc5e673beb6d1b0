import { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { nameOf } from './shardNames.js'
import {
  isWithoutMajority,
  noMajorityText,
  shardsWithoutMajority,
  withStuckMoves,
  type ShardList,
} from './shardState.js'

/** Null unless the cluster was created with --replicas. Needs no leader, and never rejects. */
export async function placedShards(connection: Connection): Promise<ShardList | null> {
  const list = await connection.call('kvorum.v1.Shard/List', { serializable: true }).catch(() => null)
  if (list === null || list.replicas === 0) return null
  // This list has the leaders that the member remembers, and one that has lost its majority may be among them.
  const shards = list.shards.map(shard => {
    const leaderless = { ...shard, leader_id: 0n }
    return shard.state !== pb.ShardState.MOVING && isWithoutMajority(list, leaderless) ? leaderless : shard
  })
  return withStuckMoves(connection, { ...list, shards })
}

/** What the rows of these members do not show if each holds only some of the shards. */
export function statusNotes(list: ShardList | null, shown: readonly bigint[]): string[] {
  const first = list?.shards[0]
  if (list === null || first === undefined) return []
  const notes: string[] = []
  const others = shown.filter(id => !first.replica_ids.includes(id))
  if (others.length > 0 && others.length < shown.length)
    notes.push(
      `Note: the Raft term and indexes are those of shard ${first.shard}. On members without a replica of it ` +
        `(${others.map(id => nameOf(list, id)).join(', ')}), they are those of group 0.`,
    )
  const stopped = shardsWithoutMajority(list)
  if (stopped.length > 0) notes.push(`Warning: ${noMajorityText(stopped)}. kvorum doctor says what to do.`)
  return notes
}
