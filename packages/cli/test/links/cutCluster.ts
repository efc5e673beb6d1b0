import type { Test } from 'tap'
import { Cluster } from '../process/cluster.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { until } from '../process/until.js'
import { CutNetwork } from './cutNetwork.js'

interface CutClusterOf {
  readonly cluster: Cluster
  readonly network: CutNetwork
  /** Another member runs: from now on its links have its name. */
  readonly joined: (node: ServerProcess) => Promise<void>
}

/** A cluster whose members reach each other through a network that can be cut between any two of them. */
export async function startCutCluster(t: Test, flags: readonly string[] = []): Promise<CutClusterOf> {
  const network = new CutNetwork()
  const cluster = await Cluster.start(t, {
    flags,
    between: (name, port, listens) => network.open(name, port, listens),
    ended: () => void network.close(),
  })
  const names = new Map<string, string>()
  const joined = async (node: ServerProcess): Promise<void> => {
    const { member } = await until(`${node.plan.name} to say who it is`, () => node.status())
    names.set(member, node.plan.name)
  }
  for (const node of cluster.nodes) await joined(node)
  network.nameOf = id => names.get(id)
  return { cluster, network, joined }
}
