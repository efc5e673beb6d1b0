import { pb } from '@kvorum/protocol'
import { quote } from '../format/quote.js'

/** What is being done to a shard, or what it lacks. */
export function shardState(response: pb.ListShardsResponse, shard: pb.ShardDescription): string {
  const { state, split_at: at, split_right: right } = shard
  const missing = isWithoutMajority(response, shard) ? ', no majority' : ''
  if (state === pb.ShardState.SPLITTING) return `splitting at ${quote(at)} into ${right}${missing}`
  if (state === pb.ShardState.MOVING) return `moving${missing}`
  if (state === pb.ShardState.MERGING) return `merging${missing}`
  return missing === '' ? 'steady' : 'no majority'
}

/** Nobody leads it, and those of its replicas that the asked member can reach are too few to elect anybody. */
export function isWithoutMajority(
  { nodes }: pb.ListShardsResponse,
  { leader_id: leader, replica_ids: replicas }: pb.ShardDescription,
): boolean {
  const reached = nodes.filter(({ node_id: id, connected }) => connected && replicas.includes(id))
  return leader === 0n && 2 * reached.length <= replicas.length
}
