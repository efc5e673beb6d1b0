import { CALM_LINK } from '../network/faults.js'
import {
  NEVER,
  type ClusterOptions,
  type DiskFaults,
  type FaultOptions,
  type SwarmOptions,
  type WorkloadKind,
  type WorkloadOptions,
} from './swarm.js'

type Simplify = (swarm: SwarmOptions) => SwarmOptions

const cluster = (swarm: SwarmOptions, change: Partial<ClusterOptions>): SwarmOptions => ({
  ...swarm,
  cluster: { ...swarm.cluster, ...change },
})
const workload = (swarm: SwarmOptions, change: Partial<WorkloadOptions>): SwarmOptions => ({
  ...swarm,
  workload: { ...swarm.workload, ...change },
})
const faults = (swarm: SwarmOptions, change: Partial<FaultOptions>): SwarmOptions => ({
  ...swarm,
  faults: { ...swarm.faults, ...change },
})
const disk = (swarm: SwarmOptions, change: Partial<DiskFaults>): SwarmOptions =>
  faults(swarm, { disk: { ...swarm.faults.disk, ...change } })

/** The last kind of request always stays. */
const without =
  (kind: WorkloadKind): Simplify =>
  swarm => {
    const kinds = swarm.workload.kinds.filter(other => other !== kind)
    return kinds.length === 0 ? swarm : workload(swarm, { kinds })
  }

/** What the shrinker can take out of a run, apart from time and single faults. Scenario files use these names. */
const SIMPLIFY = {
  'one client': swarm => workload(swarm, { clients: 1 }),
  'three clients at most': swarm => workload(swarm, { clients: Math.min(3, swarm.workload.clients) }),
  'ten requests a second': swarm => workload(swarm, { rate: 10 }),
  'no watchers': swarm => workload(swarm, { watchers: 0, sharedStreams: 0 }),
  'three members at most': swarm => cluster(swarm, { nodes: Math.min(3, swarm.cluster.nodes) }),
  'two key prefixes at most': swarm => cluster(swarm, { dataGroups: Math.min(2, swarm.cluster.dataGroups) }),
  'no member changes': swarm => faults(swarm, { membership: NEVER }),
  'no manual splits': swarm => cluster(swarm, { splitEvery: 0, dense: false }),
  'no automatic splits': swarm => cluster(swarm, { splitBytes: 0, busyRequests: 0 }),
  'no manual moves': swarm => cluster(swarm, { moveEvery: 0 }),
  'no handovers': swarm => cluster(swarm, { moveLeaderEvery: 0 }),
  'no manual compactions': swarm => workload(swarm, { compactEvery: 0 }),
  'no users': swarm => ({ ...swarm, users: null }),
  'no quota': swarm => ({ ...swarm, quota: null }),
  // Runs with broken disks need the periodic check.
  'no upkeep': swarm => (swarm.cluster.replacesDamaged ? swarm : { ...swarm, upkeep: null }),
  'reliable links': swarm => faults(swarm, { links: CALM_LINK, cutLink: NEVER }),
  'accurate clocks': swarm =>
    faults(swarm, { clock: { ...swarm.faults.clock, driftMax: 0, wallJumpMax: 0 } }),
  'no slow or failing disks': swarm => disk(swarm, { slowSyncChance: 0, errorChance: 0 }),
  'no sessions': without('sessions'),
  'no watches': without('watches'),
  'no leases': without('leases'),
  'no ranges': without('ranges'),
  'no bank': without('bank'),
  'no lists': without('lists'),
  'no transactions': without('transactions'),
  'no registers': without('registers'),
} as const satisfies Record<string, Simplify>

export type Simplification = keyof typeof SIMPLIFY
export const SIMPLIFICATIONS = Object.keys(SIMPLIFY) as readonly Simplification[]

export const simplify = (swarm: SwarmOptions, names: readonly Simplification[]): SwarmOptions =>
  names.reduce((simpler, name) => SIMPLIFY[name](simpler), swarm)
