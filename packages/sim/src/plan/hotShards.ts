import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** So large that only load splits a shard. Leaders report their load only if there is a size. */
const NEVER_TOO_LARGE = 2 ** 40

/** The faults of another profile, while a few keys get all requests: the balancer splits and spreads their shards. */
export const withHotShards: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const balancing = {
    balanced: true,
    splitBytes: NEVER_TOO_LARGE,
    busyRequests: 1,
    moveEvery: 0,
    splitEvery: 0,
    dense: false,
  }
  return {
    ...base,
    cluster: { ...cluster, ...balancing, nodes: Math.max(3, cluster.nodes), dataGroups: random.int(5, 8) },
    workload: {
      ...workload,
      kinds: ['registers'],
      keys: random.int(3, 6),
      clients: 8,
      rate: 60,
      safetyTime: 15 * SECOND,
    },
    // A shard must be busy for a while between two faults.
    faults: {
      ...faults,
      links: { ...faults.links, delayMean: MILLISECOND, spikeChance: 0 },
      disk: { ...faults.disk, syncMean: MILLISECOND },
      partition: { ...faults.partition, every: 8 * SECOND },
    },
  }
}
