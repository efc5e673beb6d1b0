import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** More shards than a member can hash at once, whose data checks fall due faster than they finish. */
export const withManyChecks: ShardFaults = (base, random) => {
  const { cluster, workload, upkeep } = base
  return {
    ...base,
    cluster: { ...cluster, dataGroups: 9 },
    workload: {
      ...workload,
      rate: Math.min(20, workload.rate),
      safetyTime: Math.min(6 * SECOND, workload.safetyTime),
    },
    upkeep: {
      compactAfterMs: upkeep?.compactAfterMs ?? 0,
      checkAtStart: random.chance(0.5),
      checkEveryMs: random.pick([10, 100, 500]),
      checkAfterCompactionMs: random.pick([0, 100]),
    },
  }
}
