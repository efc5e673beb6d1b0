import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** Nothing breaks, but one member after another is stopped and started. No request to the others may fail. */
export const withRollingRestarts: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const shape = random.pick([
    { nodes: 3, dataGroups: 1, oracle: false },
    { nodes: 3, dataGroups: 4 },
    { nodes: 5, dataGroups: 1, oracle: false },
    { nodes: 5, dataGroups: 4, replicas: 3, wideWatches: true, balanced: random.chance(0.5) },
  ])
  const changes = { splitEvery: SECOND, mergeEvery: SECOND / 2, dense: false, wideWatches: true }
  const changesShards = shape.dataGroups > 1 && random.chance(0.5)
  const spikes = random.chance(0.5) && { spikeChance: 0.02, spikeMax: 25 * MILLISECOND }
  return {
    ...base,
    cluster: { ...cluster, ...shape, ...(changesShards && changes), restartsInTurn: true },
    workload: { ...workload, kinds: ['registers'], rate: 2, safetyTime: 6 * SECOND, faultless: true },
    faults: { ...faults, links: { ...faults.links, ...spikes }, cutLink: { every: 0, lastsMax: 0 } },
  }
}
