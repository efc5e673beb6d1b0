import type { NodeId } from '@kvorum/model'
import { crowdIn } from '../zones.js'
import type { BalanceCluster, BalanceNode, BalancePolicy, BalanceShard } from './cluster.js'

/** What each node carries, and who of them may be given something. */
export interface NodeLoad {
  readonly node: BalanceNode
  replicas: number
  bytes: number
  /** Of the shards that it has a replica of. */
  weight: number
  leaders: number
  /** Of the shards that it leads. */
  ledWeight: number
}

export type Loads = ReadonlyMap<NodeId, NodeLoad>

export function loadsOf({ nodes, shards }: BalanceCluster): Loads {
  const loads = new Map<NodeId, NodeLoad>()
  for (const node of [...nodes].sort((a, b) => (a.node < b.node ? -1 : 1)))
    loads.set(node.node, { node, replicas: 0, bytes: 0, weight: 0, leaders: 0, ledWeight: 0 })
  for (const shard of shards) carry(loads, shard, 1)
  return loads
}

/** Adds a shard to the loads of its nodes, or takes it off. */
export function carry(loads: Loads, { replicas, bytes, weight, leader }: BalanceShard, sign: 1 | -1): void {
  for (const node of replicas) {
    const load = loads.get(node)
    if (load === undefined) continue
    load.replicas += sign
    load.bytes += sign * bytes
    load.weight += sign * weight
  }
  const leading = leader === null ? undefined : loads.get(leader)
  if (leading === undefined) return
  leading.leaders += sign
  leading.ledWeight += sign * weight
}

export const isPresent = ({ presentMs }: BalanceNode): boolean => presentMs !== null

export const isDead = (node: BalanceNode, { deadAfterMs }: BalancePolicy): boolean =>
  !isPresent(node) && node.missingMs >= deadAfterMs

/** May be given replicas. */
export function isTarget({ node, replicas }: NodeLoad, policy: BalancePolicy): boolean {
  const { presentMs, draining, learner, full } = node
  if (presentMs === null || presentMs < policy.steadyAfterMs) return false
  return !draining && !learner && !full && replicas < policy.shardsPerNodeMax
}

/** May be given leaderships of shards that it has replicas of. */
export const mayLead = (
  { presentMs, draining, learner, slow }: BalanceNode,
  policy: BalancePolicy,
): boolean => presentMs !== null && presentMs >= policy.steadyAfterMs && !draining && !learner && !slow

/**
 * Who is to have a replica of this shard in place of `from`: of those who may, the one with the fewest others in its zone,
 * and of these the one that carries least. A slow one comes last, because its disk may be full. Null: nobody may.
 */
export function bestTarget(
  shard: BalanceShard,
  from: NodeId | null,
  loads: Loads,
  policy: BalancePolicy,
): NodeLoad | null {
  const zones = zonesBeside(shard, from, loads)
  let best: { load: NodeLoad; crowd: number } | null = null
  const targets = [...loads.values()].filter(
    load => !shard.replicas.includes(load.node.node) && isTarget(load, policy),
  )
  const well = targets.filter(({ node }) => !node.slow)
  for (const load of well.length > 0 ? well : targets) {
    const crowd = crowdIn(load.node.zone, zones)
    if (best === null || crowd < best.crowd || (crowd === best.crowd && carriesLess(load, best.load)))
      best = { load, crowd }
  }
  return best?.load ?? null
}

/** The zones of the shard's replicas but this one. */
export const zonesBeside = (
  { replicas }: BalanceShard,
  besides: NodeId | null,
  loads: Loads,
): readonly string[] => replicas.flatMap(node => (node === besides ? [] : (loads.get(node)?.node.zone ?? [])))

/** Order by what is carried; of equals the one with the lower id comes first in the map. */
export const carriesLess = (a: NodeLoad, b: NodeLoad): boolean =>
  a.replicas !== b.replicas ? a.replicas < b.replicas : a.bytes < b.bytes

/**
 * Enough of the shard's replicas are there to decide anything. A group that is led lets go of those that are no members
 * any more, however many of its replicas they were: a removal leaves it a majority.
 */
export function hasQuorum({ replicas, led, settled }: BalanceShard, loads: Loads): boolean {
  // While it moves these are where it will be: its leader has a majority of those that it still has.
  if (led === true && !settled) return true
  const counted = led === true ? replicas.filter(node => loads.has(node)) : replicas
  const present = counted.filter(node => {
    const load = loads.get(node)
    return load !== undefined && isPresent(load.node)
  })
  // Of a shard whose only members are no members any more: they stay until others have taken their places.
  return (led === true && counted.length === 0) || present.length >= Math.floor(counted.length / 2) + 1
}
