import type {
  ClusterEvent,
  ClusterReport,
  EventKind,
  Finding,
  MemberOverview,
  MemberReport,
  ReplicaReport,
  ShardOverview,
} from '@kvorum/model'

/**
 * Reports as members give them, for what takes long to bring about with real ones: a thousand shards, hours of load.
 */
const GIB = 1024 ** 3

const idOf = (name: string): string => `8e9e05c5216498a${name.at(-1)}`

const replicasOf = (shards: readonly ShardOverview[], member: string): ReplicaReport[] => [
  { shard: 0, isLeader: member === idOf('n1'), lag: 0 },
  ...shards
    .filter(({ replicas }) => replicas.includes(member))
    .map(({ id, leader }) => ({ shard: id, isLeader: leader === member, lag: 0 })),
]

export const shardOf = (id: number, shard: Partial<ShardOverview> = {}): ShardOverview => ({
  id,
  from: '',
  to: null,
  leader: idOf(`n${(id % 3) + 1}`),
  replicas: ['n1', 'n2', 'n3'].map(idOf),
  dataBytes: 0,
  operation: 'none',
  ...shard,
})

/** They split the keys evenly. */
export function shardsOf(count: number): ShardOverview[] {
  const border = (at: number): string => (at === 0 ? '' : `customers/${String(at).padStart(4, '0')}`)
  return Array.from({ length: count }, (_, at) =>
    shardOf(at + 1, {
      from: border(at),
      to: at === count - 1 ? null : border(at + 1),
      dataBytes: 1_000_000 + ((at * 7919) % 900_000),
    }),
  )
}

export interface Scene {
  readonly names?: readonly string[]
  readonly shards?: readonly ShardOverview[]
  readonly alarms?: readonly string[]
  readonly findings?: readonly Finding[]
}

/** `at` moves the load a little, as time does. */
export function reportOf(scene: Scene = {}, at = 0): ClusterReport {
  const { names = ['n1', 'n2', 'n3'], shards = [shardOf(1)], alarms = [], findings = [] } = scene
  const peersOf = (own: string): MemberReport['peers'] =>
    names.filter(name => name !== own).map(name => ({ id: idOf(name), isConnected: true }))
  const members = names.map((name, index): MemberOverview => {
    const wave = Math.sin(at / 9 + index)
    const report: MemberReport = {
      version: '0.1.0',
      time: new Date().toISOString(),
      uptimeSeconds: 93_784 + at,
      isReady: true,
      problems: [],
      slowness: null,
      diskRoom: 'enough',
      cpu: 0.42 + wave / 10,
      memoryBytes: 210_000_000 + index * 9_000_000,
      eventLoopDelayMs: 2.4 + wave,
      diskWriteMs: 3.1 + wave,
      diskFreeBytes: 61 * GIB,
      diskTotalBytes: 100 * GIB,
      dataBytes: 0.6 * GIB,
      quotaBytes: 2 * GIB,
      revision: 1_204_511 + at * 900,
      writesPerSecond: 310 + wave * 40,
      readsPerSecond: 2100 + wave * 300,
      callMs: 6.2 + wave * 2,
      watchers: 120 + index,
      slowWatchers: 0,
      certificatesEnd: null,
      leases: 36,
      peers: peersOf(name),
      replicas: replicasOf(shards, idOf(name)),
    }
    return {
      id: idOf(name),
      name,
      clientUrls: [`http://10.0.0.${index + 1}:2379`],
      peerUrls: [`http://10.0.0.${index + 1}:2380`],
      isLearner: false,
      report,
      silence: '',
    }
  })
  return {
    cluster: 'cdf818194e3a8c32',
    time: new Date(Date.UTC(2026, 0, 2, 10, 0, at)).toISOString(),
    answeredBy: idOf('n1'),
    members,
    shards,
    alarms: alarms.map(alarm => ({ member: idOf('n2'), alarm })),
    findings,
  }
}

export const findingOf = (code: string, text: string, more: Partial<Finding> = {}): Finding => ({
  code,
  severity: 'critical',
  member: '',
  text,
  next: 'Compact, delete keys or raise the quota, then: kvorum alarm disarm',
  ...more,
})

export const eventOf = (number: number, kind: EventKind, text: string, more: Partial<ClusterEvent> = {}) => ({
  number,
  time: new Date(Date.now() - 100_000 + number * 1000).toISOString(),
  member: idOf('n1'),
  memberName: 'n1',
  level: 'info' as const,
  kind,
  text,
  facts: {},
  ...more,
})
