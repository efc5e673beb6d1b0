import { Gauge, Counter, type Registry } from 'prom-client'
import { ETCD_API_VERSION, KVORUM_VERSION, type KvNode, type NodeStatus } from '@kvorum/model'
import { sizeOf } from '../edge/size.js'
import { helpOf } from './counterHelp.js'
import { createMemberMetrics } from './members.js'
import { createProposalMetrics } from './proposals.js'
import type { CallMetrics } from './calls.js'
import type { MetricSources } from './index.js'

type Reading = (status: NodeStatus) => number
const flag = (value: boolean): number => (value ? 1 : 0)

/** What the node says about itself, under etcd's names where the meaning is the same. */
const READINGS: readonly (readonly [name: string, help: string, read: Reading])[] = [
  ['etcd_server_has_leader', 'Whether this node has a leader.', status => flag(status.leader !== 0n)],
  ['etcd_server_is_learner', 'Whether this node is a learner.', status => flag(status.learner)],
  ['etcd_mvcc_db_total_size_in_bytes', 'Database size that counts towards the quota, in bytes.', sizeOf],
  [
    'etcd_mvcc_db_total_size_in_use_in_bytes',
    'Database size in use, in bytes. Always equal to the total size.',
    sizeOf,
  ],
  [
    'etcd_debugging_mvcc_db_total_size_in_bytes',
    'Database size that counts towards the quota, in bytes.',
    sizeOf,
  ],
  ['kvorum_store_disk_bytes', 'Size of the state store on disk, in bytes.', status => status.diskBytes],
  [
    'etcd_debugging_mvcc_compact_revision',
    'Last compacted revision; -1 if there is none.',
    status => Math.max(0, ...status.groups.map(group => group.compactRevision)) || -1,
  ],
  ['kvorum_level', 'Level that a release must support to open this data directory.', status => status.level],
  // Whatever is compared with it is then far below it.
  [
    'etcd_server_quota_backend_bytes',
    'Database size quota, in bytes; +Inf if there is none.',
    status => status.quotaBytes || Infinity,
  ],
  ['etcd_debugging_mvcc_current_revision', 'Current revision of the store.', status => status.revision],
  [
    'etcd_debugging_mvcc_keys_total',
    'Number of keys; NaN if this node does not have all shards.',
    ({ counters }) => counters['mvccKeys'] ?? NaN,
  ],
  ['kvorum_term', 'Raft term of the meta group.', status => status.term],
  ['kvorum_ready', 'Whether this node is ready to serve requests.', status => flag(status.ready)],
  [
    'kvorum_slow',
    'Whether the disk or event loop of this node is so slow that it gives its leaderships away.',
    status => flag(status.slowness !== null),
  ],
  ['kvorum_groups', 'Number of Raft groups on this node.', status => status.groups.length],
  [
    'kvorum_groups_led',
    'Number of Raft groups that this node leads.',
    status => status.groups.filter(group => group.isLeader).length,
  ],
  [
    'kvorum_groups_quarantined',
    'Number of Raft groups quarantined on this node because of damage.',
    status => status.groups.filter(group => group.quarantined).length,
  ],
  [
    'kvorum_peers_connected',
    'Number of other nodes that this node is connected to.',
    status => status.peers.filter(peer => peer.connected).length,
  ],
  [
    'kvorum_peer_queued_bytes',
    'Bytes queued for sending to other nodes.',
    status => status.peers.reduce((sum, peer) => sum + peer.queuedBytes, 0),
  ],
]

/** Counters of the node that etcd has under names of its own; the others get the prefix `kvorum_`. */
const ETCD_NAMES: Readonly<Record<string, readonly string[]>> = {
  leader_changes: ['etcd_server_leader_changes_seen_total'],
  leases_expired: ['etcd_server_lease_expired_total', 'etcd_debugging_server_lease_expired_total'],
  slow_applies: ['etcd_server_slow_apply_total'],
  // What etcd notices when it sends a heartbeat: that it comes late.
  stalls: ['kvorum_stalls_total', 'etcd_server_heartbeat_send_failures_total'],
  mvcc_puts: ['etcd_mvcc_put_total', 'etcd_debugging_mvcc_put_total'],
  mvcc_put_bytes: ['etcd_debugging_mvcc_total_put_size_in_bytes'],
  mvcc_deletes: ['etcd_mvcc_delete_total', 'etcd_debugging_mvcc_delete_total'],
  mvcc_ranges: ['etcd_mvcc_range_total', 'etcd_debugging_mvcc_range_total'],
  mvcc_txns: ['etcd_mvcc_txn_total', 'etcd_debugging_mvcc_txn_total'],
  mvcc_compacted_versions: ['etcd_debugging_mvcc_db_compaction_keys_total'],
  watch_events: ['kvorum_watch_events_total', 'etcd_debugging_mvcc_events_total'],
  watch_streams: ['etcd_debugging_mvcc_watch_stream_total'],
  watchers: ['etcd_debugging_mvcc_watcher_total'],
  slow_watchers: ['etcd_debugging_mvcc_slow_watcher_total'],
}

/** What does not only grow, or is known under its plain name, is no counter in Prometheus' sense. */
const GAUGE = /_(max|seconds|bytes|pending|open|streams)$|watchers$|^leases$/

export interface NodeMetrics {
  /** Takes a fresh reading of the node into the registry. */
  read(): void
}

export function createNodeMetrics(
  registry: Registry,
  node: KvNode,
  edge: Pick<MetricSources, 'pendingEvents' | 'queuedLarge'> & Pick<CallMetrics, 'failedWrites'>,
): NodeMetrics {
  const registers = [registry]
  const gauges = READINGS.map(([name, help, read]) => ({ gauge: new Gauge({ name, help, registers }), read }))
  const isLeader = new Gauge({
    name: 'etcd_server_is_leader',
    help: 'Whether this node is the leader.',
    registers,
  })
  const pendingEvents = new Gauge({
    name: 'etcd_debugging_mvcc_pending_events_total',
    help: 'Watch events waiting to be sent to clients.',
    registers,
  })
  const queuedLarge = new Gauge({
    name: 'kvorum_large_requests_queued',
    help: 'Large reads and writes that are waiting their turn.',
    registers,
  })
  const identity = (name: string, help: string, label: string, value: string): void =>
    new Gauge({ name, help, labelNames: [label], registers }).set({ [label]: value }, 1)
  identity('etcd_server_id', 'ID of this node.', 'server_id', node.self.toString(16))
  identity(
    'etcd_server_version',
    'Version of the etcd API that this node serves.',
    'server_version',
    ETCD_API_VERSION,
  )
  identity('kvorum_version', 'kvorum version of this node.', 'version', KVORUM_VERSION)
  const readMembers = createMemberMetrics(registry, node)
  const readProposals = createProposalMetrics(registry, edge.failedWrites)
  const counted = new Map<string, (value: number) => void>()
  return {
    read: () => {
      const status = node.status()
      for (const { gauge, read } of gauges) gauge.set(read(status))
      readMembers(status)
      readProposals(status)
      isLeader.set(flag(status.leader !== 0n && status.leader === node.self))
      queuedLarge.set(edge.queuedLarge())
      pendingEvents.set(edge.pendingEvents())
      const { mvccKeys: _, ...counters } = status.counters
      for (const [name, value] of Object.entries(counters)) {
        let set = counted.get(name)
        if (set === undefined) counted.set(name, (set = metricOf(registry, name)))
        set(value)
      }
    },
  }
}

function metricOf(registry: Registry, counter: string): (value: number) => void {
  const snake = counter.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`).replace(/[^a-z0-9_]/g, '_')
  const plain = GAUGE.test(snake) ? `kvorum_${snake}` : `kvorum_${snake}_total`
  const help = helpOf(counter)
  const setters = (ETCD_NAMES[snake] ?? [plain]).map(name => {
    const options = { name, help, registers: [registry] }
    return GAUGE.test(snake) ? setGauge(new Gauge(options)) : setTotal(new Counter(options))
  })
  return value => {
    for (const set of setters) set(value)
  }
}

const setGauge = (gauge: Gauge) => (value: number) => gauge.set(value)

const setTotal = (total: Counter) => (value: number) => {
  total.reset()
  total.inc(value)
}
