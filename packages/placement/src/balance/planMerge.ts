import type { BalanceStep, GroupId, MergeStep, NodeId } from '@kvorum/model'
import type { BalanceCluster, BalanceNode, BalanceShard } from './cluster.js'

/**
 * The next step towards merging two neighbours that have fewer than `bytesMax` together: the merge, or a move that brings them
 * onto the same members. `cluster` has its shards in key order; `quiet` has the bytes of those that may be merged.
 * The replica of a leader that was placed by hand is not moved.
 */
export function planMerge(
  cluster: BalanceCluster,
  quiet: ReadonlyMap<GroupId, number>,
  bytesMax: number,
): MergeStep | BalanceStep | null {
  const { nodes, shards } = cluster
  if (!shards.every(({ settled }) => settled)) return null
  const fit = new Set(nodes.filter(isFit).map(({ node }) => node))
  const bytesOf = ({ group, replicas }: BalanceShard): number =>
    replicas.every(node => fit.has(node)) ? (quiet.get(group) ?? Infinity) : Infinity
  const [best] = shards
    .slice(1)
    .map((right, at) => ({ left: shards[at]!, right }))
    .filter(
      ({ left, right }) =>
        bytesOf(left) + bytesOf(right) < bytesMax && left.replicas.length === right.replicas.length,
    )
    .filter(({ left, right }) => !right.held || left.replicas.some(node => node === right.leader))
    .sort((a, b) => onlyOf(a.left, a.right).length - onlyOf(b.left, b.right).length)
  return best === undefined ? null : stepFor(nodes, best.left, best.right)
}

/** A member that misses a merge needs a snapshot afterwards, so none begins by itself while one is away or slow. */
const isFit = ({ presentMs, draining, full, slow }: BalanceNode): boolean =>
  presentMs !== null && !draining && !full && !slow

const onlyOf = (shard: BalanceShard, other: BalanceShard): NodeId[] =>
  shard.replicas.filter(node => !other.replicas.includes(node))

function stepFor(
  nodes: readonly BalanceNode[],
  left: BalanceShard,
  right: BalanceShard,
): MergeStep | BalanceStep {
  const coming = onlyOf(left, right)
  if (coming.length === 0) return { kind: 'merge', group: left.group, right: right.group, reason: 'bytesFew' }
  const zoneOf = (id: NodeId): string | undefined => nodes.find(({ node }) => node === id)?.zone
  const leaving = onlyOf(right, left)
  // Two replicas in one zone would be moved apart again before the next step. So moves within a zone come first.
  const to = coming.find(node => leaving.some(other => zoneOf(other) === zoneOf(node))) ?? coming[0]!
  const from = leaving.find(node => zoneOf(node) === zoneOf(to)) ?? leaving[0]!
  return { kind: 'move', group: right.group, from, to, reason: 'toBeMerged' }
}
