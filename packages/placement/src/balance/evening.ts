import type { BalanceCluster, BalancePolicy, BalanceReason, BalanceStep } from './cluster.js'
import { bestOf, leaderHandovers, replicaHandovers, type Handover, type Rank } from './handovers.js'
import type { Loads } from './loads.js'
import { LEADERS, relieve, reliefOf, REPLICAS } from './relieving.js'

/**
 * Evening out, one step at a time: first the number of replicas per node, then their weight, then their bytes. Each step,
 * or exchange of two, makes the sum of squares of one of these smaller and none before it larger. So it ends, and nothing
 * is moved back and forth while the cluster stays as it is.
 */
export function evenReplicas(
  cluster: BalanceCluster,
  loads: Loads,
  policy: BalancePolicy,
): BalanceStep | null {
  const handovers = replicaHandovers(cluster, loads, policy)
  return (
    stepOf('move', bestOf(handovers, byReplicas), 'replicasUneven') ??
    stepOf('move', relieve(handovers, REPLICAS), 'requestsUneven') ??
    stepOf('move', bestOf(handovers, byBytes), 'bytesUneven')
  )
}

/** The same for leaderships, after those of nodes that leave. */
export function evenLeaders(
  cluster: BalanceCluster,
  loads: Loads,
  policy: BalancePolicy,
): BalanceStep | null {
  const handovers = leaderHandovers(cluster, loads, policy)
  return (
    stepOf('transfer', bestOf(handovers, byLeaving), 'nodeDraining') ??
    stepOf('transfer', bestOf(handovers, byLeaders), 'leadersUneven') ??
    stepOf('transfer', relieve(handovers, LEADERS), 'requestsUneven')
  )
}

function stepOf(
  kind: BalanceStep['kind'],
  handover: Handover | null,
  reason: BalanceReason,
): BalanceStep | null {
  if (handover === null) return null
  const { shard, from, to } = handover
  return { kind, group: shard.group, from: from.node.node, to: to.node.node, reason }
}

function byReplicas(handover: Handover): Rank {
  const { shard, from, to } = handover
  const difference = from.replicas - to.replicas
  if (difference < 2) return null
  return [difference, reliefOf(handover, REPLICAS), -Math.abs(from.bytes - to.bytes - 2 * shard.bytes)]
}

/** A node is worth relieving of bytes when it carries this share of a replica's bytes more than another would. */
const BYTES_MARGIN = 1.5

function byBytes(handover: Handover): Rank {
  const { shard, from, to } = handover
  if (from.replicas - to.replicas !== 1 || reliefOf(handover, REPLICAS) < 0) return null
  const bytes = from.bytes - to.bytes
  return shard.bytes > 0 && bytes > 2 * shard.bytes * BYTES_MARGIN ? [bytes] : null
}

const byLeaving = (handover: Handover): Rank => (handover.from.node.draining ? leaderRank(handover) : null)

const byLeaders = (handover: Handover): Rank =>
  handover.from.leaders - handover.to.leaders >= 2 ? leaderRank(handover) : null

const leaderRank = (handover: Handover): Rank => [
  handover.from.leaders - handover.to.leaders,
  reliefOf(handover, LEADERS),
]
