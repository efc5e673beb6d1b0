import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'
import { drawSomeUpkeep } from './swarmUpkeep.js'

/** The faults of another profile, while every walk over rows takes many pages, and small deletes are long commands. */
export const withLongWalks: ShardFaults = (base, random) => {
  const { tuning, workload, faults } = base
  return {
    ...base,
    tuning: { ...tuning, flushBytes: 1_000, longCommandRows: random.pick([8, 40]) },
    workload: {
      ...workload,
      kinds: [...new Set([...workload.kinds, 'ranges' as const, 'transactions' as const])],
      keys: 100,
      rate: 30,
      safetyTime: Math.min(10 * SECOND, workload.safetyTime),
    },
    upkeep: base.upkeep ?? drawSomeUpkeep(random),
    faults: { ...faults, disk: { ...faults.disk, fewRows: true } },
  }
}
