import { groupId, LEVEL, LIMITS, META_GROUP, replicaId } from '@kvorum/model'
import { foundingMeta, NO_MAINTENANCE } from '@kvorum/node'
import { rangesBetween } from '@kvorum/placement'
import { loadConfig, type ServerConfig } from '@kvorum/server'
import {
  SOUND_DISK,
  Addresses,
  NO_WITNESS,
  Network,
  nodeOf,
  SimNode,
  structuredFrames,
  urlOf,
  type NodeConfig,
  type Random,
  type Schedule,
  type World,
} from '@kvorum/sim'
import type { History } from './history.js'
import { Machine } from './machine.js'

/** Disks are memory here, so files are small. */
const LOG = { segmentBytes: 2 ** 20, reserveBytes: 2 ** 12 }

/** The machines of a simulation, and what lies between them. */
export class Cluster {
  readonly schedule: Schedule
  readonly network: Network
  readonly machines: readonly Machine[]

  constructor(count: number, schedule: Schedule, random: Random, history: History) {
    this.schedule = schedule
    this.network = new Network(count, schedule, random.stream('network'))
    const config = defaultConfig()
    const world: World = {
      schedule,
      network: this.network,
      addresses: new Addresses(),
      codec: structuredFrames(),
      observer: NO_WITNESS,
      diskFaults: SOUND_DISK,
      started: node => this.machines[node.station]!.started(),
      noted: () => undefined,
      ended: node => this.machines[node.station]!.ended(),
    }
    this.machines = Array.from({ length: count }, (_, station) => {
      world.addresses.set(urlOf(station), station)
      const own = random.stream(`node ${station}`)
      return new Machine(new SimNode(nodeConfig(station, count, config), world, own), config, own, history)
    })
  }

  get leader(): Machine | undefined {
    return this.machines.find(({ node }) => node.state?.groups.get(groupId(1))?.raft?.role === 'leader')
  }

  get hasLeaders(): boolean {
    const leads = (group: number): boolean =>
      this.machines.some(({ node }) => node.state?.groups.get(groupId(group))?.raft?.role === 'leader')
    return leads(META_GROUP) && leads(1)
  }
}

/** What `kvorum server` would be without any flag. */
function defaultConfig(): ServerConfig {
  const outcome = loadConfig({ argv: [], environment: {}, readFile: () => Buffer.of() })
  if (outcome.kind !== 'run') throw new Error('the defaults of the server are refused')
  return outcome.config
}

function nodeConfig(station: number, count: number, config: ServerConfig): NodeConfig {
  const replicas = Array.from({ length: count }, (_, at) => ({ id: replicaId(at + 1), node: nodeOf(at) }))
  return {
    station,
    bootstrap: {
      nodes: replicas.map(({ node }, at) => ({
        id: node,
        name: '',
        peerUrls: [urlOf(at)],
        clientUrls: [],
        learner: false,
        serverVersion: '',
      })),
      metaConfig: foundingMeta(replicas, false),
      shards: rangesBetween([]).map(range => ({ group: groupId(1), range, epoch: 1, replicas })),
      joined: null,
    },
    joins: null,
    electionTimeoutMs: config.electionTimeoutMs,
    heartbeatMs: config.heartbeatMs,
    limits: { ...LIMITS, snapshotEntries: config.snapshotCount, catchUpEntries: config.catchUpEntries },
    longCommand: { rows: LIMITS.longCommandRows, bytes: LIMITS.longCommandBytes },
    maintenance: NO_MAINTENANCE,
    log: LOG,
    recoveredEntriesMax: Infinity,
    balance: null,
    zone: '',
    level: LEVEL,
  }
}
