import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER } from './swarm.js'

/** A member comes back behind the purged log. The leader reads one row at a time, so a full chunk would come after the member has given up. */
export const withSlowSnapshots: ShardFaults = base => {
  const { cluster, tuning, workload, faults } = base
  return {
    ...base,
    cluster: { ...cluster, nodes: 3, dataGroups: 1 },
    tuning: {
      ...tuning,
      snapshotEvery: 10,
      keepEntries: 5,
      snapshotPageRowsMax: 1,
      snapshotChunkBytes: 3_000,
      snapshotSilenceMs: 1_000,
    },
    workload: {
      ...workload,
      kinds: ['registers'],
      probes: false,
      compactEvery: 0,
      valueBytesMax: 10,
      rate: 15,
      safetyTime: 12 * SECOND,
    },
    faults: {
      ...faults,
      cutLink: NEVER,
      crash: { every: 4 * SECOND, lastsMax: 3 * SECOND, powerLoss: false, allAtOnceChance: 0 },
      disk: { ...faults.disk, slowScanMax: 80 * MILLISECOND, staysSlow: true },
    },
  }
}
