import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while many clients join a line and ask who is ahead of them, as for a lock. */
export const withLines: ShardFaults = (base, random) => ({
  ...base,
  tuning: {
    ...base.tuning,
    scanningReadsMax: random.pick([1, 64]),
    lineKeysMin: random.pick([1, 1, 4, 100]),
  },
  workload: {
    ...base.workload,
    kinds: ['ranges'],
    lines: true,
    clients: 16,
    rate: 300,
    safetyTime: 6 * SECOND,
  },
})
