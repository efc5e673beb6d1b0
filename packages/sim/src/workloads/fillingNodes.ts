import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import type { SimNode } from '../node/simNode.js'

/** Running nodes that wait for the snapshot of some group, if the plan has clients prefer them. None once the faults have ended. */
export function preferredNodes({ plan, schedule }: Cluster, nodes: readonly SimNode[]): SimNode[] {
  if (plan.swarm.workload.prefersFilling !== true || schedule.now > plan.warmUp + plan.safetyTime) return []
  return nodes.filter(({ state }) =>
    [...(state?.groups.values() ?? [])].some(({ machine }) => machine.installing),
  )
}

/** Where a watcher connects. */
export function pickNode(cluster: Cluster, random: Random): SimNode {
  const preferred = preferredNodes(cluster, cluster.nodes)
  return random.pick(preferred.length > 0 && random.chance(0.7) ? preferred : cluster.nodes)
}
