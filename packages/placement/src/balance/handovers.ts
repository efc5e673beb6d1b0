import { crowdIn } from '../zones.js'
import type { BalanceCluster, BalancePolicy, BalanceShard } from './cluster.js'
import { hasQuorum, isTarget, mayLead, zonesBeside, type Loads, type NodeLoad } from './loads.js'
import { differInWeight } from './weight.js'

/** A replica or a leadership that could go from one node to another. Evening out chooses among these. */
export interface Handover {
  readonly shard: BalanceShard
  readonly from: NodeLoad
  readonly to: NodeLoad
}

/** No shard comes to have more replicas in one zone by any of them, and none loses a leader that was placed by hand. */
export function replicaHandovers(
  { shards }: BalanceCluster,
  loads: Loads,
  policy: BalancePolicy,
): Handover[] {
  const targets = targetsOf(
    loads,
    (from, to) => isTarget(to, policy) && !to.node.slow && differInReplicas(from, to),
  )
  const handovers: Handover[] = []
  if (targets.size === 0) return handovers
  for (const shard of shards) {
    if (!shard.settled || !hasQuorum(shard, loads)) continue
    for (const node of shard.replicas) {
      const from = loads.get(node)
      if (from === undefined || !targets.has(from) || (shard.held && shard.leader === node)) continue
      const zones = zonesBeside(shard, node, loads)
      const crowd = crowdIn(from.node.zone, zones)
      for (const to of targets.get(from)!) {
        if (shard.replicas.includes(to.node.node)) continue
        if (crowdIn(to.node.zone, zones) > crowd) continue
        handovers.push({ shard, from, to })
      }
    }
  }
  return handovers
}

/** A leadership that an operator has placed by hand goes only from a node that leaves. */
export function leaderHandovers({ shards }: BalanceCluster, loads: Loads, policy: BalancePolicy): Handover[] {
  const targets = targetsOf(loads, (from, to) => mayLead(to.node, policy) && differInLeaders(from, to))
  const handovers: Handover[] = []
  for (const shard of shards) {
    const from = shard.leader === null ? undefined : loads.get(shard.leader)
    if (from === undefined || !targets.has(from) || (shard.held && !from.node.draining)) continue
    if (!shard.settled || !hasQuorum(shard, loads)) continue
    for (const node of shard.replicas) {
      const to = loads.get(node)
      if (to !== undefined && targets.get(from)!.has(to)) handovers.push({ shard, from, to })
    }
  }
  return handovers
}

/** The nodes that have somebody to hand over to. In an even cluster there are none, so its shards need no look. */
function targetsOf(
  loads: Loads,
  mayHelp: (from: NodeLoad, to: NodeLoad) => boolean,
): Map<NodeLoad, Set<NodeLoad>> {
  const all = [...loads.values()]
  const targets = all.map(from => [from, new Set(all.filter(to => mayHelp(from, to)))] as const)
  return new Map(targets.filter(([, to]) => to.size > 0))
}

const differInReplicas = (from: NodeLoad, to: NodeLoad): boolean =>
  from.replicas - to.replicas >= (from.bytes > to.bytes ? 1 : 2) || differInWeight(from.weight, to.weight)

const differInLeaders = (from: NodeLoad, to: NodeLoad): boolean =>
  from.node.draining || from.leaders - to.leaders >= 2 || differInWeight(from.ledWeight, to.ledWeight)

/** Numbers that are compared one after the other; the higher is better. Null: the handover is not worth making. */
export type Rank = readonly number[] | null

/** The first of those with the best rank. */
export function bestOf(
  handovers: readonly Handover[],
  rankOf: (handover: Handover) => Rank,
): Handover | null {
  let best: { handover: Handover; rank: readonly number[] } | null = null
  for (const handover of handovers) {
    const rank = rankOf(handover)
    if (rank !== null && (best === null || isAbove(rank, best.rank))) best = { handover, rank }
  }
  return best?.handover ?? null
}

function isAbove(rank: readonly number[], other: readonly number[]): boolean {
  const at = rank.findIndex((value, place) => value !== other[place])
  return at >= 0 && rank[at]! > other[at]!
}
