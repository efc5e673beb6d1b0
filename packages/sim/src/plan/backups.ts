import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while members make backups and the history is compacted under them. */
export const withBackups: ShardFaults = (base, random) => ({
  ...base,
  workload: {
    ...base.workload,
    backupEvery: random.pick([100, 400]) * MILLISECOND,
    compactEvery: random.pick([0, SECOND / 5, SECOND, 4 * SECOND]),
    compactsNewest: random.chance(0.3),
  },
})
