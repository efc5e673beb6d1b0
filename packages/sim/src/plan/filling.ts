import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER, type StragglerKind } from './swarm.js'

const LATE: readonly (readonly StragglerKind[])[] = [['snapshots'], ['chunks'], ['snapshots', 'chunks']]

/** Members join, or come back behind the purged log, and wait long for their snapshots. Clients and watchers prefer those members. */
export const withFilling: ShardFaults = (base, random) => {
  const { cluster, tuning, workload, faults } = base
  // Whoever makes room, or waits for rights, counts on all members being there. So does a shard with a damaged replica.
  const needsAll = base.users !== null || base.quota !== null || cluster.replacesDamaged
  const mayJoin = !needsAll && random.chance(0.6)
  return {
    ...base,
    cluster: { ...cluster, asksRunning: true },
    tuning: {
      ...tuning,
      snapshotEvery: 5,
      keepEntries: 2,
      snapshotChunkBytes: 100_000,
      pageBytesMax: 100_000,
    },
    workload: {
      ...workload,
      prefersFilling: true,
      rate: Math.min(20, workload.rate),
      safetyTime: Math.min(12 * SECOND, workload.safetyTime),
    },
    faults: {
      ...faults,
      links: CALM_LINK,
      pause: NEVER,
      oracle: NEVER,
      partition: { ...faults.partition, ...NEVER },
      crash: { ...faults.crash, every: 3 * SECOND, lastsMax: 2 * SECOND, allAtOnceChance: 0 },
      membership: mayJoin ? { every: SECOND, lastsMax: SECOND } : NEVER,
      stragglers: {
        kinds: random.pick(LATE),
        rareChance: 0.6,
        busyChance: 0.5,
        lastsMax: random.pick([500, 3_000]) * MILLISECOND,
      },
    },
  }
}
