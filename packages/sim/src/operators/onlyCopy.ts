import type { GroupId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { SimNode } from '../node/simNode.js'

/** A replica deletes its rows before it installs a snapshot. If all others are doing so, damage to this node cannot be repaired. */
export function mayHaveOnlyCopy(cluster: Cluster, node: SimNode): boolean {
  const { nodes } = cluster
  const replicas = nodes.flatMap(other => (other === node ? [] : replicasOf(other)))
  const filled = new Set(replicas.filter(({ installing }) => !installing).map(({ id }) => id))
  return replicas.some(({ id }) => !filled.has(id)) || isLastVoter(cluster, node)
}

/** All other voters of some group are leaving. Only a leader sends snapshots, so the copies of learners do not help. */
function isLastVoter({ nodes, observer }: Cluster, node: SimNode): boolean {
  const groups = nodes.flatMap(({ state }) => [...(state?.groups.values() ?? [])])
  return groups.some(({ raft }) => {
    const { voters = [], replicas = [] } = raft?.config ?? {}
    const staying = replicas.filter(
      each => voters.includes(each.id) && !observer.members.isRemoved(each.node),
    )
    return staying.length === 1 && staying[0]!.node === node.id
  })
}

/** A member that is down will come back with what its store has. */
function replicasOf(node: SimNode): { id: GroupId; installing: boolean }[] {
  if (node.status === 'failed') return []
  if (node.state !== null)
    return [...node.state.groups.values()].map(({ id, machine }) => ({ id, installing: machine.installing }))
  return [...node.storedStates()]
    .filter(([, { applied, installing }]) => applied > 0 || installing)
    .map(([id, { installing }]) => ({ id, installing }))
}
