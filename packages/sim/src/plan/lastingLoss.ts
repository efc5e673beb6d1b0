import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER } from './swarm.js'

/** One member stays down after the faults. Logs are short, so the majority that is left often needs a snapshot first. */
export const withLastingLoss: ShardFaults = (base, random) => {
  const { cluster, tuning, workload, faults, upkeep } = base
  const every = random.pick([SECOND / 2, SECOND, 2 * SECOND])
  const isPlaced = cluster.replicas > 0
  return {
    ...base,
    cluster: {
      ...cluster,
      nodes: isPlaced ? cluster.nodes : 3,
      replicas: isPlaced ? 3 : 0,
      splitEvery: every,
      ...(random.chance(0.7) ? { mergeEvery: every / 2 } : {}),
      wideWatches: true,
    },
    tuning: { ...tuning, snapshotEvery: random.pick([2, 5]), keepEntries: random.pick([0, 2]) },
    workload: { ...workload, rate: Math.min(30, workload.rate), safetyTime: random.int(2, 6) * SECOND },
    // With the check at the start, a member needs a majority that has data.
    upkeep: upkeep && { ...upkeep, checkAtStart: false },
    faults: {
      ...faults,
      lastingLoss: true,
      crash: { ...faults.crash, every: 2 * SECOND, lastsMax: 3 * SECOND, allAtOnceChance: 0 },
      membership: NEVER,
      wipe: NEVER,
      disk: { ...faults.disk, bitRotChance: 0, sectorChance: 0, rowRotChance: 0 },
    },
  }
}
