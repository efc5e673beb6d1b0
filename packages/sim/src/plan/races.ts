import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER, type StragglerFaults, type StragglerKind, type SwarmOptions } from './swarm.js'

const RARE_STRAGGLERS: StragglerFaults = {
  kinds: ['appends', 'snapshots', 'chunks', 'requests'],
  rareChance: 0.2,
  busyChance: 0.03,
  lastsMax: SECOND,
}

/** Most races need a cluster that gets work done, which these faults would keep it from. */
const undisturbed = ({ faults }: SwarmOptions): SwarmOptions['faults'] => ({
  ...faults,
  links: { ...CALM_LINK, delayMean: MILLISECOND },
  partition: { ...faults.partition, ...NEVER },
  crash: { ...faults.crash, ...NEVER },
  pause: NEVER,
  oracle: NEVER,
  membership: NEVER,
  disk: { ...faults.disk, syncMean: MILLISECOND },
})

/** Limits that make every operation take many turns would also make it outlast the race. */
const roomy = ({ tuning }: SwarmOptions): SwarmOptions['tuning'] => ({
  ...tuning,
  appendBytesMax: 100_000,
  inflightBytesMax: 1_000_000,
  inflightAppendsMax: 256,
  uncommittedBytesMax: 1_000_000,
  pageBytesMax: 100_000,
  overlayBytesMax: 1_000_000,
  snapshotChunkBytes: 100_000,
})

const BY_HAND_ONLY = { oracle: true, dense: false, splitBytes: 0, busyRequests: 0 }

/** The faults of another profile on fast links, where single kinds of messages are late and clients cancel their requests. */
export const withStragglers: ShardFaults = (base, random) => ({
  ...base,
  workload: {
    ...base.workload,
    clients: 8,
    rate: 30,
    safetyTime: 15 * SECOND,
    cancelsWithin: random.pick([30, 300]) * MILLISECOND,
  },
  faults: {
    ...base.faults,
    links: CALM_LINK,
    stragglers: RARE_STRAGGLERS,
    slowTurnMax: random.pick([0, 3]) * MILLISECOND,
  },
})

/** Shards are sent elsewhere in the middle of a move, and split and merged, while members restart. */
export const withDetours: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const reshaping = { splitEvery: 2 * SECOND, mergeEvery: SECOND, splitBytes: 0, busyRequests: 0 }
  const moving = { moveEvery: random.pick([100, 300]) * MILLISECOND, overridesMoves: true }
  return {
    ...base,
    cluster: { ...cluster, ...reshaping, ...moving, nodes: 4, replicas: 3, zones: 0, dataGroups: 2 },
    workload: { ...workload, clients: 2, watchers: 1, rate: 10, safetyTime: 25 * SECOND },
    faults: {
      ...faults,
      links: CALM_LINK,
      stragglers: RARE_STRAGGLERS,
      crash: { ...faults.crash, every: SECOND, lastsMax: SECOND / 2 },
      membership: NEVER,
    },
  }
}

/** Members often miss the news of one group for a while, so they route by an old map while shards are split and merged. */
export const withStaleMaps: ShardFaults = (base, random) => ({
  ...base,
  cluster: {
    ...base.cluster,
    ...BY_HAND_ONLY,
    nodes: Math.max(3, base.cluster.nodes),
    dataGroups: 2,
    splitEvery: SECOND / 3,
    mergeEvery: SECOND / 3,
    electionTimeoutMs: 1_000,
  },
  tuning: roomy(base),
  workload: {
    ...base.workload,
    kinds: ['ranges', 'registers'],
    keys: 100,
    clients: 12,
    watchers: 2,
    rate: 100,
    safetyTime: 6 * SECOND,
  },
  faults: {
    ...undisturbed(base),
    stragglers: {
      kinds: ['appends'],
      rareChance: 0.2,
      busyChance: 0.2,
      lastsMax: random.pick([200, 500]) * MILLISECOND,
    },
  },
})

/** Replies between members are late, so a transaction on a few hot keys overtakes a put that waits for its revision. */
export const withLateReplies: ShardFaults = (base, random) => ({
  ...base,
  cluster: {
    ...base.cluster,
    ...BY_HAND_ONLY,
    nodes: 3,
    dataGroups: 2,
    splitEvery: 0,
    moveLeaderEvery: SECOND / 2,
    electionTimeoutMs: 1_000,
  },
  tuning: roomy(base),
  workload: {
    ...base.workload,
    kinds: ['registers'],
    keys: 2,
    clients: 8,
    watchers: 1,
    rate: 200,
    safetyTime: 8 * SECOND,
  },
  faults: {
    ...undisturbed(base),
    slowTurnMax: random.pick([5, 20]) * MILLISECOND,
    stragglers: { kinds: ['replies'], rareChance: 0.3, busyChance: 0.3, lastsMax: 200 * MILLISECOND },
  },
})

/** Members come and go, and leaders hand over, while state stores stall: what Raft has committed stays unapplied. */
export const withStalledStores: ShardFaults = (base, random) => ({
  ...base,
  cluster: { ...base.cluster, ...BY_HAND_ONLY, asksRunning: true },
  tuning: { ...roomy(base), longCommandRows: 1 },
  workload: {
    ...base.workload,
    kinds: ['ranges'],
    listsAcross: false,
    keys: 20,
    clients: 8,
    watchers: 1,
    rate: 20,
    safetyTime: 15 * SECOND,
  },
  faults: {
    ...undisturbed(base),
    membership: { every: SECOND / 2, lastsMax: SECOND },
    crash: { ...base.faults.crash, every: random.pick([0, 2 * SECOND]), lastsMax: SECOND / 4 },
    disk: { ...undisturbed(base).disk, stall: { every: SECOND, lastsMax: 2 * SECOND } },
  },
})

/** The only stalls are those of the meta group's leader. Each is followed by a split and a removal. */
export const withStalledSplits: ShardFaults = (swarm, random) => {
  const { cluster, faults, ...base } = withStalledStores(swarm, random)
  const changes = { splitEvery: 20 * SECOND, mergeEvery: 20 * SECOND, moveLeaderEvery: SECOND }
  return {
    ...base,
    cluster: { ...cluster, ...changes, nodes: 3, dataGroups: 1, removesAfterStall: true },
    faults: { ...faults, disk: { ...faults.disk, stall: NEVER } },
  }
}

/** A new member gets the snapshots of some groups long before the others, while shards are split and merged and members restart. */
export const withHalfJoined: ShardFaults = (base, random) => ({
  ...base,
  cluster: {
    ...base.cluster,
    ...BY_HAND_ONLY,
    dataGroups: 3,
    splitEvery: SECOND,
    mergeEvery: SECOND / 4,
    moveLeaderEvery: SECOND / 4,
    asksRunning: true,
  },
  tuning: roomy(base),
  workload: {
    ...base.workload,
    kinds: ['registers'],
    clients: 2,
    watchers: 1,
    rate: 5,
    safetyTime: 15 * SECOND,
  },
  faults: {
    ...undisturbed(base),
    membership: { every: SECOND / 2, lastsMax: SECOND },
    crash: {
      ...base.faults.crash,
      every: random.pick([1, 3]) * SECOND,
      lastsMax: SECOND / 2,
      allAtOnceChance: 0,
    },
    halfJoined: random.stream('halfJoined').chance(0.6) ? { every: SECOND / 2, lastsMax: 3 * SECOND } : NEVER,
    stragglers: { kinds: ['snapshots'], rareChance: 0.5, busyChance: 0.5, lastsMax: 4 * SECOND },
  },
})

/** Of two members, the one that has all shards merges two of them and leaves, while the other still waits for snapshots. */
export const withLastCopies: ShardFaults = (base, random) => {
  const swarm = withHalfJoined(base, random)
  const changes = {
    splitEvery: SECOND / 4,
    mergeEvery: 10 * SECOND,
    moveLeaderEvery: 0,
    removesAfterMerge: true,
  }
  return {
    ...swarm,
    cluster: { ...swarm.cluster, ...changes },
    faults: { ...swarm.faults, membership: { every: SECOND / 5, lastsMax: SECOND } },
  }
}

/** Members take turns at being down during splits, merges and moves. Logs are short, and the snapshots of some shards late. */
export const withShiftChanges: ShardFaults = (base, random) => {
  const isPlaced = base.cluster.replicas > 0
  const calm = undisturbed(base)
  const chance = random.pick([0, 0, 0.4])
  return {
    ...base,
    cluster: {
      ...base.cluster,
      ...BY_HAND_ONLY,
      ...(isPlaced ? { nodes: 4, zones: 0, moveEvery: SECOND / 4 } : { nodes: 3 }),
      dataGroups: 2,
      splitEvery: SECOND / 2,
      mergeEvery: SECOND / 8,
      moveLeaderEvery: random.pick([0, SECOND / 4]),
      asksRunning: true,
    },
    tuning: { ...roomy(base), snapshotEvery: 2, keepEntries: 0 },
    workload: {
      ...base.workload,
      kinds: ['registers'],
      clients: 4,
      watchers: 1,
      rate: 20,
      safetyTime: 15 * SECOND,
    },
    faults: {
      ...calm,
      shiftChanges: true,
      links: { ...CALM_LINK, delayMean: 3 * MILLISECOND },
      stragglers: {
        kinds: ['snapshots'],
        rareChance: chance,
        busyChance: chance,
        newShardChance: 0.8,
        lastsMax: 4 * SECOND,
      },
      wipe: NEVER,
      disk: { ...calm.disk, bitRotChance: 0, sectorChance: 0, rowRotChance: 0 },
    },
  }
}

/** The same with more splits than merges. A member comes back just when its shard has left it behind. */
export const withLateShifts: ShardFaults = ({ cluster, faults, ...base }) => ({
  ...base,
  cluster: { ...cluster, splitEvery: SECOND / 2, mergeEvery: SECOND },
  faults: { ...faults, returnsLate: true },
})

/** Shift changes while members come and go. */
export const withTurnover: ShardFaults = base => ({
  ...base,
  cluster: { ...base.cluster, keepsDisks: true, balanced: base.cluster.replicas > 0 },
  faults: { ...base.faults, membership: { every: SECOND / 2, lastsMax: SECOND } },
})

/** Merges follow each other so quickly that a member has several ahead in its logs. Entries are late, and restarts slow. */
export const withMergeChains: ShardFaults = ({ cluster, faults, ...base }, random) => ({
  ...base,
  cluster: { ...cluster, dataGroups: 4, splitEvery: SECOND / 4, mergeEvery: SECOND / 20 },
  faults: {
    ...faults,
    shiftChanges: random.chance(0.5),
    crash: { ...faults.crash, every: random.pick([2, 8]) * SECOND, lastsMax: SECOND / 10 },
    stragglers: {
      kinds: ['appends', 'snapshots'],
      rareChance: 0.3,
      busyChance: 0.2,
      lastsMax: random.pick([SECOND / 4, SECOND]),
    },
    disk: { ...faults.disk, stall: random.chance(0.5) ? { every: SECOND, lastsMax: SECOND / 2 } : NEVER },
  },
})

/** The same under the workload of another profile, and sometimes with five replicas. */
export const withBusyChains: ShardFaults = (base, random) => {
  const chains = withMergeChains(withShiftChanges(base, random), random)
  const nodes = chains.cluster.replicas === 0 && random.chance(0.3) ? 5 : chains.cluster.nodes
  // Under a quota, the operator makes room in the first key area only.
  const { dataGroups } = base.quota === null ? chains.cluster : base.cluster
  return {
    ...chains,
    cluster: { ...chains.cluster, nodes, dataGroups },
    workload: { ...base.workload, rate: Math.min(30, base.workload.rate), safetyTime: 10 * SECOND },
  }
}

const STRAGGLER_KINDS: readonly StragglerKind[] = ['appends', 'snapshots', 'chunks', 'requests', 'replies']

/** The faults of another profile, while state stores stall and one or two kinds of messages are often late. */
export const withLags: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const kinds = random.shuffle(STRAGGLER_KINDS).slice(0, random.int(1, 2))
  const lastsMax = random.pick([100, 500, 3_000]) * MILLISECOND
  const stall = { every: SECOND, lastsMax: random.pick([SECOND / 5, 2 * SECOND]) }
  return {
    ...base,
    cluster: { ...cluster, asksRunning: true },
    tuning: roomy(base),
    workload: {
      ...workload,
      rate: Math.min(20, workload.rate),
      safetyTime: Math.min(15 * SECOND, workload.safetyTime),
    },
    faults: {
      ...faults,
      links: CALM_LINK,
      stragglers: { kinds, rareChance: 0.4, busyChance: 0.2, lastsMax },
      disk: { ...faults.disk, stall: random.chance(0.7) ? stall : NEVER },
    },
  }
}

/** Nothing else breaks, so most of the merges between two sendings of a write succeed. */
export const withQuickMerges: ShardFaults = base => ({
  ...base,
  cluster: {
    ...base.cluster,
    ...BY_HAND_ONLY,
    nodes: 3,
    dataGroups: 4,
    splitEvery: SECOND / 4,
    mergeEvery: 10 * SECOND,
    moveLeaderEvery: 0,
  },
  tuning: roomy(base),
  workload: { ...base.workload, clients: 4, watchers: 1, safetyTime: 10 * SECOND },
  faults: undisturbed(base),
})
