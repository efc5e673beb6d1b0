import { connect, type KvorumClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import { HOST } from '../loopback.js'
import { cpuSeconds } from '../processes.js'

export const clientOf = (cluster: Cluster, member: number): Promise<KvorumClient> =>
  connect({ endpoints: `http://${HOST}:${cluster.port(member)}`, timeoutMs: 60_000 })

export const cpuOf = ({ pids }: Cluster): number => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)

/** How long the work took, and the CPU time of all members meanwhile, in seconds. */
export async function costOf(
  cluster: Cluster,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; cpu: number }> {
  const [start, before] = [performance.now(), cpuOf(cluster)]
  await work()
  return { seconds: (performance.now() - start) / 1_000, cpu: cpuOf(cluster) - before }
}

const IN_FLIGHT = 128

export async function times(count: number, work: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const lane = async (): Promise<void> => {
    while (next < count) await work(next++)
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane))
}
