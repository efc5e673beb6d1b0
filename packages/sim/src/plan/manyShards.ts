import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, with so many shards that a watch across them waits for gaps in the revisions to close. */
export const withManyShards: ShardFaults = (base, random) => {
  const { cluster, workload } = base
  const firstShards = random.int(30, 50)
  const dataGroups = random.int(2, 3)
  const shards = { firstShards, dataGroups, oracle: true, dense: false, splitBytes: 0, busyRequests: 0 }
  return {
    ...base,
    cluster: { ...cluster, ...shards, nodes: Math.min(5, cluster.nodes), wideWatches: true },
    workload: {
      ...workload,
      kinds: [...new Set([...workload.kinds, 'watches' as const])],
      watchers: random.int(3, 6),
      keys: Math.ceil(firstShards / dataGroups),
      rate: Math.min(40, workload.rate),
      safetyTime: Math.min(8 * SECOND, workload.safetyTime),
    },
  }
}
