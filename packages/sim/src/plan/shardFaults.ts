import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import { NEVER, SOUND_DISK, type Recurring, type SwarmOptions } from './swarm.js'

/** Adds one family of faults to a run with several shards. */
export type ShardFaults = (swarm: SwarmOptions, random: Random) => SwarmOptions

const sometimes = (random: Random, fault: Recurring): Recurring => (random.chance(0.4) ? fault : NEVER)

/** Few requests and few other faults, so that runs are quick and the cluster gets work done between the new faults. */
function lighten(swarm: SwarmOptions, random: Random): SwarmOptions {
  const { cluster, workload, faults } = swarm
  return {
    ...swarm,
    cluster: { ...cluster, nodes: Math.min(5, Math.max(3, cluster.nodes)) },
    workload: {
      ...workload,
      clients: Math.min(4, workload.clients),
      watchers: Math.min(2, workload.watchers),
      rate: Math.min(20, workload.rate),
      safetyTime: Math.round(workload.safetyTime * 0.6),
    },
    faults: {
      ...faults,
      partition: { ...faults.partition, ...sometimes(random, faults.partition) },
      pause: sometimes(random, faults.pause),
      oracle: sometimes(random, faults.oracle),
      membership: sometimes(random, faults.membership),
    },
  }
}

export const withBrokenDisks: ShardFaults = (base, random) => {
  const swarm = lighten(base, random)
  const { faults, upkeep } = swarm
  const damage = random.pick([
    { bitRotChance: 1 },
    { sectorChance: 0.7 },
    { rowRotChance: 0.7 },
    { rowRotChance: 1 },
    { bitRotChance: 0.3, sectorChance: 0.3, rowRotChance: 0.3 },
    { fullChance: 1, fullTogetherChance: random.pick([0, 0.3, 1]) },
  ])
  const others = { fullChance: random.pick([0, 0, 1]), errorChance: random.pick([0, 0, 0.0005]) }
  return {
    ...swarm,
    cluster: { ...swarm.cluster, replacesDamaged: true },
    upkeep: {
      compactAfterMs: upkeep?.compactAfterMs ?? 0,
      checkAfterCompactionMs: upkeep?.checkAfterCompactionMs ?? 0,
      // A member that waits for its rows cannot pass a check at the start.
      checkAtStart: false,
      // Finds damaged rows that no client reads.
      checkEveryMs: 5_000,
    },
    faults: {
      ...faults,
      crash: { every: 2 * SECOND, lastsMax: SECOND, powerLoss: true, allAtOnceChance: 0.2 },
      disk: { ...faults.disk, ...others, ...damage },
      // Together with a damaged member, one that is wiped or removed could be the majority of a shard.
      membership: NEVER,
    },
  }
}

export const withBrokenClocks: ShardFaults = (base, random) => {
  const swarm = lighten(base, random)
  return {
    ...swarm,
    faults: {
      ...swarm.faults,
      partition: { every: 3 * SECOND, lastsMax: 3 * SECOND, kinds: ['oneWay', 'isolateIn', 'isolateOut'] },
      clock: {
        driftMax: random.pick([0, 0.05, 1]),
        wallJumpMax: random.pick([1_000, 3_600_000]),
        freeze: { every: 3 * SECOND, lastsMax: 4 * SECOND },
      },
    },
  }
}

/** Level 3 has neither lent sessions nor zones, so these formats come into use during the run. */
export const withUpgrades: ShardFaults = (base, random) => {
  const swarm = lighten(base, random)
  return {
    ...swarm,
    cluster: { ...swarm.cluster, upgraded: true, level: random.pick([3, 5, swarm.cluster.level]) },
  }
}

/** Shards are split and merged all the time, so that keys leave a shard and come back. */
export const withMerges: ShardFaults = (base, random) => {
  const swarm = random.pick([lighten, lighten, withBrokenDisks, withBrokenClocks])(base, random)
  const every = random.int(SECOND / 2, 2 * SECOND)
  const { cluster, workload, faults } = swarm
  return {
    ...swarm,
    cluster: { ...cluster, splitEvery: every, mergeEvery: every / 2, wideWatches: true },
    // Long enough for the level to be raised, which needs all members at once.
    workload: { ...workload, rate: Math.min(10, workload.rate), safetyTime: 30 * SECOND },
    faults: { ...faults, crash: { ...faults.crash, every: faults.crash.every * 2 } },
  }
}

/** Of two members, whose votes are both needed, one leaves just as a shard is split; then another comes. */
export const withPairs: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  const splits = { splitEvery: 10 * SECOND, dense: false, splitBytes: 0, busyRequests: 0 }
  return {
    ...base,
    cluster: { ...cluster, ...splits, nodes: 2, pairs: true },
    workload: { ...workload, rate: Math.min(5, workload.rate), safetyTime: 10 * SECOND },
    faults: { ...faults, membership: { every: SECOND / 2, lastsMax: SECOND } },
  }
}

/** The same two members, whose shards are merged as well. */
export const withPairMerges: ShardFaults = (base, random) => ({
  ...base,
  cluster: { ...base.cluster, dataGroups: 4, splitEvery: 2 * SECOND, mergeEvery: SECOND / 4 },
  workload: { ...base.workload, safetyTime: 25 * SECOND },
  faults: { ...base.faults, membership: { every: random.pick([1, 3]) * SECOND, lastsMax: SECOND } },
})

/** Shards are split and merged between two sendings of one write. Merges at random are few, so that those get their turn. */
export const withResends: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  return {
    ...base,
    cluster: { ...cluster, dataGroups: random.int(3, 5), splitEvery: SECOND, mergeEvery: 4 * SECOND },
    workload: {
      ...workload,
      kinds: ['sessions'],
      clients: 8,
      rate: 20,
      safetyTime: 20 * SECOND,
      losesAnswers: true,
    },
    faults: { ...faults, crash: { ...faults.crash, every: faults.crash.every * 4 } },
  }
}

/** More leases with keys in other shards expire together than are revoked at a time. */
export const withExpiries: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  return {
    ...base,
    cluster: { ...cluster, dataGroups: random.int(3, 6), splitBytes: 0, busyRequests: 0 },
    workload: {
      ...workload,
      rate: Math.min(5, workload.rate),
      safetyTime: 11 * SECOND,
      leaseBurst: random.pick([50, 100]),
    },
    faults: { ...faults, crash: { ...faults.crash, every: faults.crash.every * 2 } },
  }
}

/** Many shards on slow stores: a member that restarts is still searching its store while shards are merged, split and moved. */
export const withSlowStores: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  const reshaped = { dataGroups: 16, oracle: true, dense: false, splitBytes: 0, busyRequests: 0 }
  return {
    ...base,
    cluster: { ...cluster, ...reshaped, splitEvery: SECOND / 2, mergeEvery: SECOND / 2 },
    tuning: { ...base.tuning, pageRowsMax: 100, pageBytesMax: 100_000 },
    workload: { ...workload, watchers: 0, rate: Math.min(3, workload.rate), safetyTime: 20 * SECOND },
    faults: {
      ...faults,
      crash: { every: SECOND, lastsMax: SECOND / 4, powerLoss: true, allAtOnceChance: 0 },
      partition: { ...faults.partition, ...NEVER },
      membership: NEVER,
      disk: { ...faults.disk, slowScanMax: random.pick([30, 100]) * MILLISECOND },
    },
  }
}

/** The logs of all shards share a budget that is soon used up, so it is what purges them, while members lose power. */
export const withShortLogs: ShardFaults = (base, random) => {
  const merging = withMerges(base, random)
  const keptLogBytesMax = random.pick([1, 5_000, 20_000])
  return {
    ...merging,
    tuning: { ...merging.tuning, snapshotEvery: 1_000, keepEntries: 1_000, keptLogBytesMax },
    faults: {
      ...merging.faults,
      crash: { every: 3 * SECOND, lastsMax: SECOND, powerLoss: true, allAtOnceChance: 0.1 },
    },
  }
}

/** A member comes back to a shard that needs a snapshot and a data check, and has to finish a split meanwhile. */
export const withCatchUps: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  // With one shard, a member that lacks it gives up leading the meta group at once.
  const shards = { dataGroups: 2, oracle: true, dense: false, splitBytes: 0, busyRequests: 0 }
  const splits = { splitEvery: 30 * SECOND, handsOver: true }
  return {
    ...base,
    cluster: { ...cluster, ...shards, ...splits, nodes: 3, heartbeatMs: 50, electionTimeoutMs: 1_000 },
    tuning: {
      ...base.tuning,
      snapshotEvery: 10,
      keepEntries: 0,
      flushBytes: 1_000,
      keptLogBytesMax: 1,
      overlayBytesMax: 1_000_000,
    },
    workload: {
      ...workload,
      kinds: ['registers'],
      watchers: 0,
      rate: 50,
      requestTimeout: SECOND,
      safetyTime: 8 * SECOND,
    },
    users: null,
    quota: null,
    upkeep: { compactAfterMs: 0, checkAfterCompactionMs: 0, checkAtStart: true, checkEveryMs: 0 },
    faults: {
      ...faults,
      links: CALM_LINK,
      crash: { ...faults.crash, ...NEVER },
      partition: { ...faults.partition, ...NEVER },
      clog: NEVER,
      pause: NEVER,
      wipe: NEVER,
      oracle: NEVER,
      membership: NEVER,
      disk: { ...SOUND_DISK, syncMean: 5 * MILLISECOND },
    },
  }
}

/** Nothing breaks, but shards are split, merged and moved and leaders hand over, all at the same time. */
export const withoutFaults: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const placed = random.pick([
    { nodes: 3, dense: false },
    { nodes: 3, dense: true },
    { nodes: 5, dense: false, replicas: 3, moveEvery: SECOND, balanced: random.chance(0.5) },
  ])
  const changes = {
    splitEvery: SECOND / 2,
    mergeEvery: SECOND / 4,
    moveLeaderEvery: random.pick([50, 500]) * MILLISECOND,
  }
  // As on busy machines. With one key prefix there are no transactions, whose locks keep puts away from a merge.
  const isUneven = random.float() >= 0.5
  const spikes = isUneven ? { spikeChance: 0.02, spikeMax: 80 * MILLISECOND } : {}
  return {
    ...base,
    cluster: { ...cluster, ...placed, ...changes, dataGroups: isUneven ? 1 : 3, wideWatches: true },
    workload: { ...workload, kinds: ['registers'], rate: 2, safetyTime: 8 * SECOND, faultless: true },
    faults: { ...faults, links: { ...faults.links, ...spikes }, cutLink: NEVER },
  }
}

/** As on a loaded machine, many inputs share a turn: each meets what the others have queued, and nobody has carried out yet. */
export const withLongTurns: ShardFaults = (base, random) => {
  const { cluster, tuning, workload, faults } = lighten(base, random)
  return {
    ...base,
    cluster,
    // Each page and chunk takes a turn.
    tuning: { ...tuning, pageRowsMax: 100, pageBytesMax: 100_000, snapshotChunkBytes: 100_000 },
    workload: { ...workload, clients: 16, rate: 200, safetyTime: 8 * SECOND },
    faults: {
      ...faults,
      // Uneven, so that an answer is overtaken by what a later one has caused.
      links: { ...CALM_LINK, delayMean: MILLISECOND, spikeChance: 0.1, spikeMax: 20 * MILLISECOND },
      slowTurnMax: random.pick([3, 10]) * MILLISECOND,
    },
  }
}

/** Leaders hand over all the time, also to members that are damaged, behind, cut off or leaving. */
export const withHandovers: ShardFaults = (base, random) => ({
  ...base,
  cluster: { ...base.cluster, moveLeaderEvery: random.pick([20, 200]) * MILLISECOND },
  workload: { ...base.workload, rate: Math.min(20, base.workload.rate) },
})

/** A quiet run in which shards are split and merged often. The members stay: administrators count on reaching all of them. */
const reshaping: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = lighten(base, random)
  return {
    ...base,
    cluster: { ...cluster, splitEvery: SECOND, mergeEvery: SECOND / 2, splitBytes: 0, busyRequests: 0 },
    workload: { ...workload, rate: Math.min(5, workload.rate), safetyTime: 15 * SECOND },
    faults: { ...faults, membership: NEVER },
  }
}

/** Rights change while shards are split, merged and moved. */
export const withUsers: ShardFaults = (base, random) => ({
  ...reshaping(base, random),
  users: {
    count: random.int(1, 3),
    changeEvery: random.pick([100, 1_000]) * MILLISECOND,
    switches: random.chance(0.3),
    transactions: true,
  },
})

/** The quota is used up while shards are split, merged and moved. Room is made by deleting one key prefix, which would end the lists. */
export const withQuota: ShardFaults = (base, random) => {
  const swarm = reshaping(base, random)
  return {
    ...swarm,
    cluster: { ...swarm.cluster, dataGroups: 1 },
    workload: { ...swarm.workload, kinds: ['registers', 'transactions', 'ranges'], listsAcross: false },
    quota: { bytes: random.pick([8_000, 20_000]), autoDisarm: random.chance(0.3), raiseEvery: 2 * SECOND },
  }
}

/** So many watchers that those of a failed member catch up together at the others. */
export const withCrowds: ShardFaults = (swarm, random) => ({
  ...swarm,
  workload: {
    ...swarm.workload,
    kinds: [...new Set([...swarm.workload.kinds, 'watches' as const])],
    watchers: random.int(60, 200),
    rate: Math.min(5, swarm.workload.rate),
    safetyTime: Math.min(20 * SECOND, swarm.workload.safetyTime),
  },
})

/** Single links stall, so a member is behind in some shards and not in others, while the newest revision is read and compacted. */
export const withLaggards: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const shards = { dataGroups: random.int(3, 5), oracle: true, dense: false, splitBytes: 0, busyRequests: 0 }
  const timing = { heartbeatMs: 50, electionTimeoutMs: 1_000, moveLeaderEvery: SECOND / 2 }
  const compactions = { compactEvery: random.pick([10, 50]) * MILLISECOND, compactsNewest: true }
  return {
    ...base,
    cluster: { ...cluster, ...shards, ...timing, nodes: 3, wideWatches: true },
    workload: {
      ...workload,
      ...compactions,
      kinds: ['registers', 'watches'],
      clients: 4,
      watchers: 4,
      rate: 20,
      serializableShare: 0.5,
      safetyTime: 8 * SECOND,
    },
    users: null,
    quota: null,
    faults: {
      ...faults,
      links: CALM_LINK,
      clog: { every: SECOND / 4, lastsMax: SECOND / 4 },
      crash: { ...faults.crash, ...NEVER },
      partition: { ...faults.partition, ...NEVER },
      pause: NEVER,
      wipe: NEVER,
      oracle: NEVER,
      membership: NEVER,
      disk: SOUND_DISK,
    },
  }
}
