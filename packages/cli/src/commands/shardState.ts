import type { ClusterReport } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { quote } from '../format/quote.js'
import { listShards } from './shardNames.js'

export interface ShardList extends pb.ListShardsResponse {
  /** The shards that have no majority according to the doctor's report, if that was asked for. */
  readonly stuck?: readonly number[]
}

export const TO_RESTORE_MAJORITY =
  'Start the members that held the missing replicas, even if they have been removed. If their data is lost, new members\n' +
  'cannot help: see kvorum recover --help.'

/** The list says where a moving shard will be, but its old replicas still vote. Only the doctor's report counts those. */
export async function withStuckMoves(
  connection: Connection,
  list: pb.ListShardsResponse,
): Promise<ShardList> {
  if (!list.shards.some(({ state, leader_id: leader }) => state === pb.ShardState.MOVING && leader === 0n))
    return list
  try {
    const { json } = await connection.call('kvorum.v1.Report/Cluster', {})
    const { shards } = JSON.parse(json) as ClusterReport
    return { ...list, stuck: shards.filter(shard => shard.isWithoutMajority === true).map(({ id }) => id) }
  } catch {
    // Older releases have no report, and the list is useful without it.
    return list
  }
}

export const examineShards = async (connection: Connection): Promise<ShardList> =>
  withStuckMoves(connection, await listShards(connection))

/** What is being done to a shard, or what it lacks. */
export function shardState(response: ShardList, shard: pb.ShardDescription): string {
  const { state, split_at: at, split_right: right } = shard
  const missing = isWithoutMajority(response, shard) ? ', no majority' : ''
  if (state === pb.ShardState.SPLITTING) return `splitting at ${quote(at)} into ${right}${missing}`
  if (state === pb.ShardState.MOVING) return `moving${missing}`
  if (state === pb.ShardState.MERGING) return `merging${missing}`
  return missing === '' ? 'steady' : 'no majority'
}

/** Nobody leads it, and those of its replicas that the asked member can reach are too few to elect anybody. */
export function isWithoutMajority(
  { nodes, stuck = [] }: ShardList,
  { shard, leader_id: leader, replica_ids: replicas }: pb.ShardDescription,
): boolean {
  const reached = nodes.filter(({ node_id: id, connected }) => connected && replicas.includes(id))
  return leader === 0n && (2 * reached.length <= replicas.length || stuck.includes(shard))
}

export const shardsWithoutMajority = (list: ShardList): pb.ShardDescription[] =>
  list.shards.filter(shard => isWithoutMajority(list, shard))

const SHARDS_NAMED = 10

/** As in "shards 2, 5 have no majority". */
export function noMajorityText(shards: readonly pb.ShardDescription[]): string {
  const named = shards.slice(0, SHARDS_NAMED).map(({ shard }) => shard)
  const more = shards.length > named.length ? ` and ${shards.length - named.length} more` : ''
  return `${shards.length === 1 ? `shard ${named[0]} has` : `shards ${named.join(', ')}${more} have`} no majority`
}
