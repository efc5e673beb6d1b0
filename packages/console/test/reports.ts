import type { ClusterReport, MemberOverview, MemberReport, ShardOverview } from '@kvorum/model'

export const healthy: MemberReport = {
  version: '0.1.0',
  time: '2026-01-01T00:00:00Z',
  uptimeSeconds: 10,
  isReady: true,
  problems: [],
  slowness: null,
  diskRoom: 'enough',
  cpu: 0.1,
  memoryBytes: 1e8,
  eventLoopDelayMs: 1,
  diskWriteMs: 1,
  diskFreeBytes: 5e10,
  diskTotalBytes: 1e11,
  dataBytes: 1e6,
  quotaBytes: 2e9,
  revision: 7,
  writesPerSecond: 10,
  readsPerSecond: 20,
  callMs: 3,
  watchers: 1,
  slowWatchers: 0,
  certificatesEnd: null,
  leases: 1,
  peers: [],
  replicas: [],
}

/** Members a, b, c with ids 1, 2, 3 that all see each other, as far as they are not silent. */
export function reportOf(
  changes: Readonly<Record<string, Partial<MemberReport> | null>> = {},
  shards: readonly ShardOverview[] = [shardOf(1, '1')],
): ClusterReport {
  const names = ['a', 'b', 'c']
  const members = names.map((name, at): MemberOverview => {
    const peers = names.flatMap((other, index) =>
      other === name ? [] : [{ id: String(index + 1), isConnected: changes[other] !== null }],
    )
    const report = changes[name] === null ? null : { ...healthy, peers, ...changes[name] }
    const urls = { clientUrls: [`http://${name}:1`], peerUrls: [`http://${name}:2`] }
    return {
      id: String(at + 1),
      name,
      ...urls,
      isLearner: false,
      report,
      silence: report === null ? 'silent' : '',
    }
  })
  return {
    cluster: 'c',
    time: '2026-01-01T00:00:00Z',
    answeredBy: '1',
    members,
    shards,
    alarms: [],
    findings: [],
  }
}

export const shardOf = (id: number, leader: string, more: Partial<ShardOverview> = {}): ShardOverview => ({
  id,
  from: '',
  to: null,
  leader,
  replicas: ['1', '2', '3'],
  dataBytes: 0,
  operation: 'none',
  ...more,
})
