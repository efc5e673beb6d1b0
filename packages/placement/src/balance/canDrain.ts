import type { NodeId } from '@kvorum/model'
import { shardAfter, type BalanceCluster, type BalancePolicy } from './cluster.js'
import { carry, loadsOf } from './loads.js'
import { mendShard } from './mending.js'

/** A pass repairs one fault of each shard, and no shard has this many. Repairs that went in a circle would hang the node. */
const PASSES_MAX = 64

/**
 * Whether a node can be emptied: every replica it holds finds another place, as the others are now. What is missing
 * for a moment is taken for missing, and what moves for having moved.
 *
 * This runs within one turn, so it makes a few passes over the shards instead of planning for all of them at each move.
 */
export function canDrain(cluster: BalanceCluster, policy: BalancePolicy, leaving: NodeId): boolean {
  const nodes = cluster.nodes.map(node => (node.node === leaving ? { ...node, draining: true } : node))
  const shards = cluster.shards.map(shard => ({ ...shard, settled: true }))
  const loads = loadsOf({ nodes, shards })
  const eager = { ...policy, steadyAfterMs: 0 }
  for (let passes = 0, hasMoved = true; hasMoved && passes < PASSES_MAX; passes++) {
    hasMoved = false
    for (const [at, shard] of shards.entries()) {
      const step = mendShard(shard, loads, eager)
      if (step === null) continue
      const moved = shardAfter(shard, step)
      carry(loads, shard, -1)
      carry(loads, moved, 1)
      shards[at] = moved
      hasMoved = true
    }
  }
  return shards.every(({ replicas }) => !replicas.includes(leaving))
}
