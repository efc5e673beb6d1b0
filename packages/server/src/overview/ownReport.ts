import { KVORUM_VERSION, type KvNode, type MemberReport, type QuotaUse } from '@kvorum/model'
import { sizeOf } from '../edge/size.js'
import type { FileSystem } from '../node/roomNeeds.js'
import type { TlsStatus } from '../tls/setup.js'
import type { VitalsMeter } from './vitals.js'

/** What this member says of itself. */
export function ownReport(
  node: KvNode,
  vitals: VitalsMeter,
  disk: FileSystem,
  { sources }: TlsStatus,
  quotas: readonly QuotaUse[],
): MemberReport {
  const status = node.status()
  const { counters } = status
  return {
    ...vitals.read(),
    version: KVORUM_VERSION,
    time: new Date().toISOString(),
    uptimeSeconds: Math.round(process.uptime()),
    isReady: status.ready,
    problems: status.problems,
    slowness: status.slowness,
    diskRoom: status.diskRoom,
    memoryBytes: process.memoryUsage.rss(),
    diskFreeBytes: disk.freeBytes,
    diskTotalBytes: disk.bytes,
    dataBytes: sizeOf(status),
    quotaBytes: status.quotaBytes,
    quotas,
    revision: status.revision,
    watchers: counters['watchers'] ?? 0,
    slowWatchers: counters['slowWatchers'] ?? 0,
    certificatesEnd:
      sources.length === 0
        ? null
        : new Date(Math.min(...sources.map(({ notAfter }) => notAfter))).toISOString(),
    leases: counters['leases'] ?? 0,
    peers: status.peers.map(({ node: peer, connected }) => ({
      id: peer.toString(16),
      isConnected: connected,
    })),
    replicas: status.groups
      .filter(({ inTransit }) => inTransit !== true)
      .map(({ group, isLeader, committed, applied }) => ({
        shard: group,
        isLeader,
        lag: Math.max(0, committed - applied),
      })),
  }
}
