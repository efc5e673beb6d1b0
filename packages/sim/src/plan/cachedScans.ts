import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while ranges are read from a store whose pages end anywhere. */
export const withCachedScans: ShardFaults = base => ({
  ...base,
  tuning: { ...base.tuning, flushBytes: 1_000 },
  workload: {
    ...base.workload,
    kinds: ['ranges', 'transactions'],
    keys: 100,
    rate: 50,
    safetyTime: 10 * SECOND,
  },
  faults: { ...base.faults, disk: { ...base.faults.disk, shortPages: true } },
})
