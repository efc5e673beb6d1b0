import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import { isLayered, LAYERED_PROFILES } from './layeredProfiles.js'
import type { ProfileName } from './profileNames.js'
import {
  NEVER,
  SOUND_DISK,
  NEWEST_DRAW,
  type ClusterOptions,
  type Draw,
  type FaultOptions,
  type Recurring,
  type SwarmOptions,
  type TuningOptions,
  type WorkloadKind,
  type WorkloadOptions,
} from './swarm.js'
import { drawSomeUpkeep } from './swarmUpkeep.js'

const CALM: FaultOptions = {
  links: CALM_LINK,
  partition: { ...NEVER, kinds: ['isolate'] },
  clog: NEVER,
  cutLink: NEVER,
  blackout: NEVER,
  crash: { ...NEVER, powerLoss: true, allAtOnceChance: 0 },
  pause: NEVER,
  wipe: NEVER,
  disk: { ...SOUND_DISK, syncMean: 2_000 },
  clock: { driftMax: 0, wallJumpMax: 0, freeze: NEVER },
  membership: NEVER,
  transfer: NEVER,
  oracle: NEVER,
  deposed: NEVER,
}

/** Where no bound is met: what takes long does so for another reason. */
const ROOMY: TuningOptions = {
  snapshotEvery: 1_000,
  keepEntries: 100,
  segmentBytes: 1_048_576,
  appendBytesMax: 100_000,
  inflightBytesMax: 1_000_000,
  inflightAppendsMax: 256,
  raftCacheBytesMax: 1_000_000,
  uncommittedBytesMax: 1_000_000,
  applyBytesMax: 100_000,
  pageRowsMax: 100,
  pageBytesMax: 100_000,
  overlayBytesMax: 10_000_000,
  flushBytes: 100_000,
  snapshotChunkBytes: 100_000,
  longCommandRows: 2_048,
  sharedBeatGroupsMin: 16,
}

/** The others are for one kind of mistake each. */
const NOBODY = { users: null, quota: null }

/** Safety phases are a third of the draw: many short runs find more than few long ones. */
function shorter(swarm: SwarmOptions): SwarmOptions {
  const { cluster, workload, faults } = swarm
  return {
    ...swarm,
    cluster: { ...cluster, nodes: Math.min(5, cluster.nodes) },
    workload: { ...workload, safetyTime: Math.round(workload.safetyTime / 4) },
    faults: { ...faults, disk: { ...faults.disk, bitRotChance: 0 } },
  }
}

const kindsOverShards = ({ kinds, sessionsAcross }: WorkloadOptions): readonly WorkloadKind[] =>
  sessionsAcross && !kinds.includes('sessions') ? [...kinds, 'sessions'] : kinds

function drawSplits(random: Random): Pick<ClusterOptions, 'splitEvery' | 'dense' | 'wideWatches'> {
  const splitEvery = random.chance(0.75) ? random.int(SECOND, 4 * SECOND) : 0
  return { splitEvery, dense: splitEvery > 0 && random.chance(0.5), wideWatches: true }
}

/**
 * Splits by size, and in some of these runs by load; of what is written a run comes to have a dozen shards or two.
 */
function drawAutomaticSplits(
  random: Random,
  { rate, safetyTime, valueBytesMax }: WorkloadOptions,
): Pick<ClusterOptions, 'splitBytes' | 'busyRequests'> {
  const written = rate * (safetyTime / SECOND) * (30 + valueBytesMax / 8)
  const drawn = {
    splitBytes: Math.round(written / random.pick([2, 4, 8])) + 1,
    busyRequests: random.chance(0.5) ? random.pick([1, 5, 20]) : 0,
  }
  return random.chance(0.6) ? drawn : { splitBytes: 0, busyRequests: 0 }
}

const drawComings = (random: Random): Recurring => {
  const drawn = { every: random.int(SECOND / 2, 3 * SECOND), lastsMax: SECOND }
  return random.chance(0.7) ? drawn : NEVER
}

export function applyProfile(
  drawn: SwarmOptions,
  profile: ProfileName,
  random: Random,
  draw: Draw = NEWEST_DRAW,
): SwarmOptions {
  const swarm = profile === 'swarm' || profile === 'calm' ? shorter(drawn) : { ...shorter(drawn), ...NOBODY }
  const own = random.stream('profile')
  const { cluster, faults } = swarm
  const quick = { heartbeatMs: 50, electionTimeoutMs: own.int(150, 400) }
  const three = { ...cluster, ...quick, nodes: own.pick([3, 3, 5]), dataGroups: 1 }
  const crash = { every: 2 * SECOND, lastsMax: SECOND, powerLoss: true, allAtOnceChance: 0.3 }
  if (isLayered(profile)) {
    const { add, bases } = LAYERED_PROFILES[profile]
    return add(applyProfile(drawn, own.pick<ProfileName>(bases), random, draw), random.stream(profile))
  }
  switch (profile) {
    case 'swarm':
      return swarm
    case 'members':
      return {
        ...swarm,
        users: null,
        quota: null,
        cluster: { ...three, nodes: own.pick([1, 2, 3, 3, 4, 5]), dataGroups: own.pick([1, 1, 3]) },
        // Few requests: what is looked for is between the members.
        workload: {
          ...swarm.workload,
          clients: Math.min(3, swarm.workload.clients),
          watchers: Math.min(1, swarm.workload.watchers),
          rate: Math.min(20, swarm.workload.rate),
        },
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean: own.int(1, 20) * MILLISECOND },
          partition: { every: 3 * SECOND, lastsMax: 2 * SECOND, kinds: faults.partition.kinds },
          crash: { ...crash, allAtOnceChance: 0.1 },
          membership: { every: SECOND, lastsMax: SECOND },
        },
      }
    case 'beats':
      // As with a thousand groups: all heartbeats of a node travel together. Which faults there are is drawn.
      return {
        ...swarm,
        cluster: { ...cluster, nodes: own.pick([3, 3, 5]), dataGroups: own.int(1, 8) },
        tuning: { ...swarm.tuning, sharedBeatGroupsMin: 2 },
      }
    case 'upkeep':
      return {
        ...swarm,
        users: null,
        quota: null,
        upkeep: drawSomeUpkeep(own),
        cluster: { ...three, nodes: 3, dataGroups: own.pick([1, 1, 3]) },
        workload: { ...swarm.workload, compactEvery: 0 },
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean: own.int(1, 20) * MILLISECOND },
          partition: { every: 4 * SECOND, lastsMax: 2 * SECOND, kinds: faults.partition.kinds },
          crash: { ...crash, allAtOnceChance: 0.1 },
        },
      }
    case 'calm':
      return { ...swarm, faults: CALM }
    case 'moves': {
      const shards = applyProfile(drawn, 'shards', random, draw)
      const moves = random.stream('moves')
      const zoned = random.stream('zones')
      const zones = draw < 12 ? 0 : zoned.pick([0, 2, 3, 4])
      const few = moves.pick([4, 5, 5])
      return {
        ...shards,
        cluster: {
          ...shards.cluster,
          // Of seven not all vote in the meta group.
          nodes: zones > 0 && zoned.chance(0.3) ? 7 : few,
          replicas: 3,
          dense: false,
          moveEvery: moves.int(SECOND, 4 * SECOND),
          // Who went with its replicas, or stays away, leaves shards that only the balancer mends.
          balanced: moves.chance(0.5) || shards.faults.membership.every > 0 || zones > 0,
          zones,
        },
      }
    }
    case 'deposed': {
      const moves = applyProfile(drawn, 'moves', random, draw)
      const delayMean = random.stream('deposed').int(1, 10) * MILLISECOND
      return {
        ...moves,
        cluster: { ...moves.cluster, nodes: 5, moveEvery: 0, splitEvery: 0 },
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean },
          deposed: { every: 2 * SECOND, lastsMax: 12 * SECOND },
        },
      }
    }
    case 'upgrades': {
      const members = applyProfile(drawn, 'members', random, draw)
      const { faults: others } = members
      return {
        ...members,
        cluster: { ...members.cluster, upgraded: true },
        faults: {
          ...others,
          crash: { ...others.crash, every: 8 * SECOND },
          membership: own.chance(0.5) ? NEVER : { every: 4 * SECOND, lastsMax: SECOND },
        },
      }
    }
    case 'shards':
      return {
        ...swarm,
        users: null,
        quota: null,
        cluster: {
          ...three,
          nodes: own.pick([1, 3, 3, 3, 5]),
          dataGroups: own.pick([2, 2, 3, 5]),
          oracle: true,
          ...(draw < 6 ? {} : drawSplits(random.stream('splits'))),
          ...(draw < 8 ? {} : drawAutomaticSplits(random.stream('automatic splits'), swarm.workload)),
        },
        workload: {
          ...swarm.workload,
          kinds: kindsOverShards(swarm.workload),
          listsAcross: draw >= 7,
        },
        faults: {
          ...CALM,
          links: {
            ...CALM_LINK,
            delayMean: own.int(1, 30) * MILLISECOND,
            spikeChance: own.pick([0, 0.02]),
            spikeMax: SECOND,
            cutChance: own.pick([0, 0.005]),
          },
          partition: { every: 3 * SECOND, lastsMax: 2 * SECOND, kinds: faults.partition.kinds },
          crash: own.chance(0.5) ? { ...crash, allAtOnceChance: 0.1 } : CALM.crash,
          pause: own.chance(0.5) ? { every: 3 * SECOND, lastsMax: 2 * SECOND } : NEVER,
          transfer: own.chance(0.5) ? { every: 2 * SECOND, lastsMax: SECOND } : NEVER,
          disk: { ...CALM.disk, syncMean: own.int(500, 20_000) },
          oracle: draw >= 7 ? { every: 4 * SECOND, lastsMax: SECOND } : NEVER,
          membership: draw >= 8 ? drawComings(random.stream('comings')) : NEVER,
        },
      }
    case 'links':
      // The times that a cluster has by default: what is measured is how long its clients go without an answer.
      return {
        ...swarm,
        upkeep: null,
        tuning: ROOMY,
        cluster: {
          ...three,
          heartbeatMs: 100,
          electionTimeoutMs: 1_000,
          nodes: own.pick([3, 3, 3, 5]),
          dataGroups: own.pick([1, 4, 4]),
          oracle: true,
        },
        workload: {
          ...swarm.workload,
          kinds: ['registers', 'transactions', 'bank'],
          listsAcross: true,
          requestTimeout: 10 * SECOND,
          clients: Math.min(3, swarm.workload.clients),
          watchers: Math.min(1, swarm.workload.watchers),
          rate: 10,
          probes: true,
        },
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean: own.int(200, 5_000) },
          cutLink: { every: 8 * SECOND, lastsMax: 12 * SECOND },
        },
      }
    case 'sessions': {
      const shards = applyProfile(drawn, 'shards', random, draw)
      return {
        ...shards,
        workload: {
          ...shards.workload,
          kinds: ['sessions', 'registers'],
          sessionsAcross: true,
          sessionsEnd: true,
          clients: own.int(3, 8),
        },
      }
    }
    case 'blackouts': {
      const links = applyProfile(drawn, 'links', random, draw)
      const blackout = { every: 4 * SECOND, lastsMax: 300 * MILLISECOND }
      return { ...links, faults: { ...links.faults, cutLink: NEVER, blackout } }
    }
    case 'failovers': {
      const links = applyProfile(drawn, 'links', random, draw)
      const placed = own.chance(0.4) ? { nodes: 5, replicas: 3, dataGroups: 4, wideWatches: true } : {}
      const cluster = { ...links.cluster, ...placed, failsOver: true }
      return { ...links, cluster, faults: { ...links.faults, cutLink: NEVER } }
    }
    case 'elections':
      return {
        ...swarm,
        cluster: three,
        faults: {
          ...CALM,
          links: {
            ...CALM_LINK,
            delayMean: own.int(1, 40) * MILLISECOND,
            spikeChance: 0.02,
            spikeMax: SECOND,
          },
          partition: { every: 2 * SECOND, lastsMax: 2 * SECOND, kinds: faults.partition.kinds },
          crash: { ...crash, allAtOnceChance: 0.1 },
          pause: { every: 3 * SECOND, lastsMax: 2 * SECOND },
          disk: { ...CALM.disk, syncMean: own.int(500, 30_000) },
        },
      }
    case 'stalls':
      return {
        ...swarm,
        upkeep: null,
        cluster: { ...three, nodes: 3 },
        workload: { ...swarm.workload, kinds: ['registers'], rate: 10 },
        faults: { ...CALM, pause: { every: SECOND, lastsMax: 2 * SECOND } },
      }
    case 'overload':
      // Far more requests than the slow disks can take.
      return {
        ...swarm,
        cluster: three,
        tuning: { ...swarm.tuning, uncommittedBytesMax: own.pick([1_000, 2_000]) },
        workload: { ...swarm.workload, clients: 50, rate: 1_000, safetyTime: 3 * SECOND },
        faults: { ...CALM, disk: { ...CALM.disk, syncMean: own.int(10, 40) * MILLISECOND } },
      }
    case 'powerLoss':
      return {
        ...swarm,
        cluster: three,
        faults: { ...CALM, crash, disk: { ...CALM.disk, syncMean: own.int(500, 30_000), partialLoss: true } },
      }
    case 'fullDisks':
      return {
        ...swarm,
        cluster: three,
        faults: {
          ...CALM,
          crash: own.chance(0.7) ? { ...crash, every: 4 * SECOND } : CALM.crash,
          disk: { ...CALM.disk, partialLoss: true, fullChance: 1, fullTogetherChance: own.pick([0, 0.3, 1]) },
        },
      }
    case 'partitions':
      return {
        ...swarm,
        cluster: three,
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean: own.int(1, 40) * MILLISECOND },
          partition: { every: SECOND, lastsMax: 3 * SECOND, kinds: faults.partition.kinds },
          pause: { every: 3 * SECOND, lastsMax: 2 * SECOND },
        },
      }
    case 'delays':
      // Connections break under pipelined appends while answers are on their way: what is sent again meets what
      // arrived, and was counted, long ago.
      return {
        ...swarm,
        cluster: { ...three, heartbeatMs: 100, electionTimeoutMs: 2_000 },
        tuning: {
          ...swarm.tuning,
          appendBytesMax: own.pick([1, 300]),
          inflightAppendsMax: 256,
          inflightBytesMax: 1_000_000,
          uncommittedBytesMax: 1_000_000,
        },
        workload: { ...swarm.workload, clients: 12, rate: 200 },
        faults: {
          ...CALM,
          links: { ...CALM_LINK, delayMean: own.int(20, 150) * MILLISECOND, cutChance: 0.02 },
          disk: { ...CALM.disk, syncMean: own.int(500, 10_000) },
        },
      }
    case 'rowRot':
      return {
        ...swarm,
        cluster: three,
        // A member that differs, or waits for its rows, cannot pass a check at the start.
        upkeep: swarm.upkeep === null ? null : { ...swarm.upkeep, checkAtStart: false },
        faults: { ...CALM, crash, disk: { ...CALM.disk, rowRotChance: 0.7 } },
      }
    case 'bitRot':
      return {
        ...swarm,
        cluster: { ...three, nodes: 3 },
        // Where one of three is set aside and another needs a snapshot, a check at the start cannot pass (decision 0012).
        upkeep: swarm.upkeep === null ? null : { ...swarm.upkeep, checkAtStart: false },
        faults: { ...CALM, crash, disk: { ...CALM.disk, bitRotChance: 1 } },
      }
  }
}
