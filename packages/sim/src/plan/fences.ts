import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while many clients write under the same few guard keys. */
export const withFences: ShardFaults = (base, random) => ({
  ...base,
  cluster: { ...base.cluster, dataGroups: random.int(3, 4), oracle: true, dense: false, splitBytes: 0 },
  workload: {
    ...base.workload,
    kinds: ['leases', 'watches'],
    fences: true,
    clients: 10,
    watchers: 2,
    rate: 100,
    safetyTime: 8 * SECOND,
  },
})
