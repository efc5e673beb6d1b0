import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER } from './swarm.js'

const PAIR = { nodes: 2, pairs: true, replicas: 0, moveEvery: 0, balanced: false }
const RESHAPED = { oracle: true, dense: false, zones: 0, splitBytes: 0, busyRequests: 0 }
const NO_DAMAGE = { bitRotChance: 0, sectorChance: 0, rowRotChance: 0 }

/**
 * The faults of another profile, on shards with one replica or two: no copy and no vote can be spared while shards are moved, split
 * and merged, and members come and go. Nothing is damaged, since nothing could repair it.
 */
export const withFewReplicas: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const placed = { nodes: 3, moveEvery: random.pick([1, 4]) * SECOND, balanced: true }
  const layout = random.pick([PAIR, { ...placed, replicas: 1 }, { ...placed, replicas: 2 }])
  const changes = { splitEvery: 2 * SECOND, mergeEvery: SECOND / 4, replacesDamaged: false }
  const membersChange = layout === PAIR || random.chance(0.5)
  return {
    ...base,
    cluster: { ...cluster, ...RESHAPED, ...layout, ...changes, dataGroups: Math.min(4, cluster.dataGroups) },
    workload: { ...workload, rate: Math.min(5, workload.rate), safetyTime: 20 * SECOND },
    faults: {
      ...faults,
      disk: { ...faults.disk, ...NO_DAMAGE },
      membership: membersChange ? { every: 2 * SECOND, lastsMax: SECOND } : NEVER,
    },
  }
}
