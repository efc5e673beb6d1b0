import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while many clients attach keys to a few leases that others revoke. */
export const withLeasedWrites: ShardFaults = (base, random) => ({
  ...base,
  cluster: { ...base.cluster, dataGroups: random.int(2, 4), oracle: true, dense: false, splitBytes: 0 },
  workload: {
    ...base.workload,
    kinds: ['leases', 'watches'],
    leasedWrites: true,
    clients: 16,
    watchers: 1,
    rate: 250,
    safetyTime: 8 * SECOND,
  },
})
