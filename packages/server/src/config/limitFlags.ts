import { LIMITS } from '@kvorum/model'
import { GRPC_TRANSPORTS } from '../grpc/transports.js'
import { CONSOLE_MODES } from '../http/console/modes.js'
import { duration } from './duration.js'
import { bool, capped, choice, integer, list, zeroIsDefault, type Flag } from './flag.js'
import { meaningless } from './foreign.js'

/** What one client may take, and where else this server may be asked about itself. */
export const LIMIT_FLAGS = {
  'max-connections': integer(
    LIMITS.connectionsMax,
    { least: 1, most: 1_000_000 },
    'count',
    'Maximum number of connections to one client listener.',
  ),
  'max-connections-per-host': integer(
    LIMITS.connectionsPerHostMax,
    { least: 1, most: 1_000_000 },
    'count',
    'Maximum number of connections from one remote address to one client listener.',
  ),
  'max-pending-requests': integer(
    LIMITS.pendingRequestsMax,
    { least: 1, most: LIMITS.pendingRequestsMax },
    'count',
    'Maximum number of requests in progress; more are refused with "too many requests".',
  ),
  'max-watchers-per-stream': integer(
    LIMITS.watchersPerStreamMax,
    { least: 1, most: LIMITS.watchersPerStreamMax },
    'count',
    'Maximum number of watches on one stream.',
  ),
  'max-requests-per-user': integer(
    LIMITS.requestsPerUserMax,
    { least: 1, most: LIMITS.pendingRequestsMax },
    'count',
    'Maximum number of requests in progress per user and member, with authentication on.',
  ),
  'max-watchers-per-user': integer(
    LIMITS.watchersPerUserMax,
    { least: 1, most: 10_000_000 },
    'count',
    'Maximum number of open watches per user and member, with authentication on.',
  ),
  'max-lease-grants-per-user': integer(
    LIMITS.grantsPerUserMax,
    { least: 1, most: LIMITS.pendingRequestsMax },
    'count',
    'Maximum number of lease grants in progress per user and member, with authentication on.',
  ),
  'max-leases': integer(
    LIMITS.leasesMax,
    { least: 1, most: 10_000_000 },
    'count',
    'Maximum number of leases in the cluster, checked by the leader; the same on all members.',
  ),
  'grpc-keepalive-min-time': meaningless('duration', 'pings of clients are always answered', ['5s']),
  'grpc-keepalive-interval': duration('2h', 0, 'Interval of pings to idle gRPC clients; 0s: none.'),
  'grpc-keepalive-timeout': duration(
    '20s',
    0,
    'Time without an answer to a ping before the connection is closed; 0s: no pings.',
  ),
  'wait-cluster-ready-timeout': duration(
    '5s',
    0,
    'How long gRPC clients wait for a leader after a start before they are served anyway.',
  ),
  'grpc-transport': choice(
    GRPC_TRANSPORTS,
    'own',
    "gRPC implementation: kvorum's (own), or the grpc-js library.",
  ),
  'connection-thread': bool(
    false,
    'Read, write and encrypt client connections on a second thread; for many clients, where a core is free.',
  ),
  'host-whitelist': list(
    '*',
    'hosts',
    'Host names accepted in HTTP requests without TLS; others get status 421.',
  ),
  console: choice(
    CONSOLE_MODES,
    'read-only',
    'Whether /console is served, and whether it can change keys, leases and alarms.',
  ),
  'listen-client-http-urls': list(
    '',
    'urls',
    'URLs for HTTP only; --listen-client-urls then serve gRPC only.',
  ),
  'listen-metrics-urls': list('', 'urls', 'Additional URLs that serve only /metrics and health checks.'),
  'snapshot-catchup-entries': zeroIsDefault(
    capped(
      LIMITS.catchUpEntries,
      { least: 0, most: 1_000_000 },
      'entries',
      'Applied log entries to keep for slow followers. The shards of a member keep at most 256 MiB together.',
    ),
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>
