import type { Cluster } from '../cluster/cluster.js'
import type { SimNode } from '../node/simNode.js'

/** A replica deletes its rows before it installs a snapshot. If all others are doing so, damage to this node cannot be repaired. */
export function mayHaveOnlyCopy({ nodes }: Cluster, node: SimNode): boolean {
  const replicas = nodes.flatMap(other => (other === node ? [] : [...(other.state?.groups.values() ?? [])]))
  const filled = new Set(replicas.filter(({ machine }) => !machine.installing).map(({ id }) => id))
  return replicas.some(({ id }) => !filled.has(id))
}
