import { LIMITS } from '@kvorum/model'
import { LEARNERS_MAX } from '@kvorum/placement'
import { AUTH_FLAGS } from './authFlags.js'
import { BACKUP_FLAGS } from './backupFlags.js'
import { DISCOVERY_FLAGS } from './discoveryFlags.js'
import { ENCRYPTION_FLAGS } from './encryptionFlags.js'
import { ETCD_FLAGS } from './etcdFlags.js'
import { duration, milliseconds } from './duration.js'
import { accepted, bool, capped, choice, integer, list, text, zeroIsDefault, type Flag } from './flag.js'
import { level } from './levelFlag.js'
import { LIMIT_FLAGS } from './limitFlags.js'
import { TLS_FLAGS } from './tlsFlags.js'
import { MAINTENANCE_FLAGS } from './maintenanceFlags.js'
import { SERVICE_FLAGS } from './serviceFlags.js'
import { SHARD_FLAGS } from './shardFlags.js'
import { featureGates } from './featureGates.js'
import { LOG_FLAGS } from './logFlags.js'
import { QUOTA_FLAGS } from './quotaFlags.js'
import { RATE_FLAGS } from './rateFlags.js'
import { TRACING_FLAGS } from './tracingFlags.js'
import { WEBHOOK_FLAGS } from './webhookFlags.js'

/** Less would be work without end; etcd does no less either. */
const PROGRESS_MS_MIN = 100
const progress = zeroIsDefault(
  duration('10m', 0, 'How often an idle watch that asked for progress notifications gets one.'),
)
const progressInterval: Flag<number> = {
  ...progress,
  parse: given => {
    const interval = progress.parse(given)
    return interval.ok ? accepted(Math.max(PROGRESS_MS_MIN, interval.value)) : interval
  },
  caveat: given => {
    const ms = milliseconds(given)
    return ms > 0 && ms < PROGRESS_MS_MIN ? `is ${PROGRESS_MS_MIN}ms instead of ${given}, as in etcd` : null
  },
}

/** What a server is, where it listens, and with whom. */
const MEMBER_FLAGS = {
  name: text('default', 'name', 'Name of this member, unique in the cluster.'),
  'data-dir': text('', 'dir', 'Data directory. Default: NAME.kvorum.'),
  'wal-dir': text(
    '',
    'dir',
    'Directory of the write-ahead log, for a separate disk. Default: in --data-dir.',
  ),
  'listen-client-urls': list(
    'http://localhost:2379',
    'urls',
    'URLs to listen on for clients: gRPC and HTTP on one port.',
  ),
  'advertise-client-urls': list(
    '',
    'urls',
    'Client URLs to advertise to the cluster. Default: --listen-client-urls, if they name a host.',
  ),
  'listen-peer-urls': list('http://localhost:2380', 'urls', 'URLs to listen on for other members.'),
  'initial-advertise-peer-urls': list(
    '',
    'urls',
    'Peer URLs to advertise to the cluster. Default: --listen-peer-urls, if they name a host.',
  ),
  'initial-cluster': list(
    '',
    'name=url,...',
    'Members of a new cluster; a name may appear several times. Default: this member alone.',
  ),
  'initial-cluster-state': choice(['new', 'existing'], 'new', 'new creates a cluster, existing joins one.'),
  'auto-join': bool(
    false,
    'A new member joins the running cluster without `member add`. Other members must have this flag, too.',
  ),
  'auto-replace': bool(
    false,
    'A new member takes the place of a dead one without `member replace`. Includes --auto-join; set it on all members.',
  ),
  'initial-cluster-token': {
    ...text('etcd-cluster', 'token', 'Distinguishes clusters that are created with the same URLs.'),
    verbatim: true,
  },
  'strict-reconfig-check': bool(true, 'Refuse membership changes that would put the quorum at risk.'),
  'max-learners': capped(
    LEARNERS_MAX,
    { least: 0, most: 1000 },
    'count',
    'Maximum number of learners; the member that gets the request to add one decides.',
  ),
  level,
  'heartbeat-interval': integer(
    100,
    { least: 5, most: 10_000 },
    'ms',
    'Milliseconds between heartbeats of a leader.',
  ),
  'election-timeout': integer(
    1000,
    { least: 25, most: 50_000 },
    'ms',
    'Milliseconds before a silent leader is replaced; at least 5 heartbeats, the same on all members.',
  ),
  'snapshot-count': zeroIsDefault(
    capped(
      100_000,
      { least: 0, most: 10_000_000 },
      'entries',
      'Number of applied entries after which old log entries may be removed.',
    ),
  ),
  'max-request-bytes': capped(
    LIMITS.requestBytesMax,
    { least: 1024, most: LIMITS.inflightBytesMax },
    'bytes',
    'Maximum size of a client request.',
  ),
  'max-txn-ops': capped(
    LIMITS.txnOpsMax,
    { least: 1, most: 10_000 },
    'count',
    'Maximum number of operations, or of compares, in a transaction.',
  ),
  'max-concurrent-streams': zeroIsDefault(
    capped(
      LIMITS.streamsPerConnectionMax,
      { least: 0, most: 1_000_000 },
      'count',
      'Maximum number of open gRPC streams on one connection.',
    ),
  ),
  'watch-progress-notify-interval': progressInterval,
  'warning-unary-request-duration': zeroIsDefault(duration('300ms', 0, 'Log requests that take longer.')),
  cors: list('*', 'origins', 'Allowed CORS origins.'),
  'pre-vote': bool(true, 'Always on.', {
    only: true,
    why: 'pre-vote is always on',
  }),
  'unsafe-no-fsync': bool(false, 'Always off: a write is on disk before it is acknowledged.', {
    only: false,
    why: 'a write is always on disk before it is acknowledged',
  }),
  'feature-gates': featureGates,
  'config-file': text(
    '',
    'file',
    'YAML file with these settings; all other flags and variables are then ignored.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

/** Every setting of a server. Adding one is a row of a table, a field of ServerConfig and, if needed, a rule. */
export const FLAGS = {
  ...MEMBER_FLAGS,
  ...LOG_FLAGS,
  ...RATE_FLAGS,
  ...QUOTA_FLAGS,
  ...TRACING_FLAGS,
  ...WEBHOOK_FLAGS,
  ...DISCOVERY_FLAGS,
  ...LIMIT_FLAGS,
  ...TLS_FLAGS,
  ...ENCRYPTION_FLAGS,
  ...BACKUP_FLAGS,
  ...AUTH_FLAGS,
  ...MAINTENANCE_FLAGS,
  ...SHARD_FLAGS,
  ...SERVICE_FLAGS,
  ...ETCD_FLAGS,
} as const

/** Those that have no effect here, or are refused. */
export const FOREIGN_FLAG_NAMES: readonly string[] = Object.keys(ETCD_FLAGS)

export type FlagName = keyof typeof FLAGS
export type FlagValues = {
  readonly [Name in FlagName]: (typeof FLAGS)[Name] extends Flag<infer Value> ? Value : never
}

export const FLAG_NAMES = Object.keys(FLAGS) as FlagName[]

/** The order and the headings of `--help`. */
export const FLAG_TABLES: readonly (readonly [
  heading: string,
  table: Readonly<Record<string, Flag<unknown>>>,
])[] = [
  ['Server:', MEMBER_FLAGS],
  ['Log:', LOG_FLAGS],
  ['Discovery of members:', DISCOVERY_FLAGS],
  ['Rates and quotas:', { ...RATE_FLAGS, ...QUOTA_FLAGS }],
  ['Traces:', TRACING_FLAGS],
  ['Alerts:', WEBHOOK_FLAGS],
  ['Limits and other listeners:', LIMIT_FLAGS],
  ['TLS:', TLS_FLAGS],
  ['Encryption at rest:', ENCRYPTION_FLAGS],
  ['Backups:', BACKUP_FLAGS],
  ['Users:', AUTH_FLAGS],
  ['Maintenance:', MAINTENANCE_FLAGS],
  ['Shards:', SHARD_FLAGS],
  ['Services and DNS:', SERVICE_FLAGS],
]
