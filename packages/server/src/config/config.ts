import type { BackupPlan } from './backupFlags.js'
import type { Level } from '@kvorum/model'
import type { Discovery } from '../founding/discovery.js'
import type { GrpcTransport } from '../grpc/transports.js'
import type { ConsoleMode } from '../http/console/modes.js'
import type { TlsConfig } from '../tls/config.js'
import type { TokenConfig } from './authToken.js'
import type { LogOutput } from './logFlags.js'
import type { Quota } from './quotaFlags.js'
import type { RateLimit } from './rateFlags.js'
import type { TracingConfig } from './tracingFlags.js'
import type { MaintenanceOptions } from '@kvorum/node'
import type { ClientPlace, Endpoint } from './urls.js'
import type { ServicesConfig } from './validateServices.js'

export interface InitialMember {
  readonly name: string
  /** Canonical and sorted. */
  readonly peerUrls: readonly string[]
}

/** Everything an operator decides, validated: whoever holds one need not check it again. */
export interface ServerConfig {
  readonly name: string
  readonly dataDir: string
  /** Where the log is; '': in the data directory, or where it was put at the first start. */
  readonly walDir: string
  /** Keys that what is on disk is encrypted with; '': it is not. */
  readonly encryptionKeyFile: string
  readonly listenClient: readonly ClientPlace[]
  readonly advertiseClientUrls: readonly string[]
  /** For HTTP alone, and for metrics and health alone. */
  readonly listenHttp: readonly ClientPlace[]
  readonly listenMetrics: readonly ClientPlace[]
  readonly listenPeer: readonly Endpoint[]
  readonly advertisePeerUrls: readonly string[]
  /** Of the https URLs that clients are answered on; null: there are none. */
  readonly clientTls: TlsConfig | null
  readonly peerTls: TlsConfig | null
  /** Peer URLs off this machine that are not https. */
  readonly plainPeerUrls: readonly string[]
  /** There must be none of them. */
  readonly requirePeerTls: boolean
  readonly initialCluster: readonly InitialMember[]
  /** Who names the members of a cluster that begins; null: initialCluster does. */
  readonly discovery: Discovery | null
  readonly initialClusterState: 'new' | 'existing'
  /** This member adds itself to a cluster that is there, and lets others do so. */
  readonly autoJoin: boolean
  /** A new member may take the place of a dead one, and a member whose data is unusable starts over. */
  readonly autoReplace: boolean
  readonly initialClusterToken: string
  /** Where a new cluster is cut into shards, ascending; none: it has one shard. */
  readonly initialSplitKeys: readonly string[]
  /** Replicas of each shard in a new cluster; 0: one on every member. A cluster that is there knows its own. */
  readonly replicas: number
  /** Where this member stands; '': in no zone. */
  readonly zone: string
  /** A member that is missing for so long is taken for dead. */
  readonly deadNodeAfterMs: number
  /** A shard with more bytes is split; 0: none is; null: as it is fit for the cluster. */
  readonly shardSplitBytes: number | null
  /** Neighbours with fewer bytes together are merged; 0: none are. */
  readonly shardMergeBytes: number
  readonly strictReconfigCheck: boolean
  /** Whoever asks this member to add a learner is refused where there are so many. */
  readonly maxLearners: number
  /** What this member says that it knows. */
  readonly level: Level
  readonly heartbeatMs: number
  readonly electionTimeoutMs: number
  readonly snapshotCount: number
  readonly maxRequestBytes: number
  readonly maxTxnOps: number
  readonly maxConcurrentStreams: number
  readonly maxConnections: number
  readonly maxConnectionsPerHost: number
  readonly maxPendingRequests: number
  readonly maxWatchersPerStream: number
  readonly maxRequestsPerUser: number
  readonly maxWatchersPerUser: number
  readonly maxGrantsPerUser: number
  readonly maxLeases: number
  readonly grpcTransport: GrpcTransport
  /** The sockets of clients, and their TLS, are on a thread of their own. */
  readonly connectionThread: boolean
  /** 0: never. */
  readonly keepaliveIntervalMs: number
  readonly keepaliveTimeoutMs: number
  /** So long gRPC clients wait at a start for a leader to be known. */
  readonly clusterReadyMs: number
  readonly catchUpEntries: number
  readonly watchProgressMs: number
  readonly slowRequestMs: number
  readonly slowApplyMs: number
  readonly maintenance: MaintenanceOptions
  readonly corsOrigins: readonly string[]
  /** Holds '*' where any host will do. */
  readonly hostWhitelist: readonly string[]
  readonly console: ConsoleMode
  readonly tokens: TokenConfig
  /** '': nothing is audited. */
  readonly auditLog: string
  readonly logLevel: 'debug' | 'info' | 'warn' | 'error' | 'fatal'
  readonly logFormat: 'json' | 'console'
  /** At least one. */
  readonly logOutputs: readonly LogOutput[]
  /** Null: nothing is traced. */
  readonly tracing: TracingConfig | null
  readonly webhooks: readonly URL[]
  /** Null: this member makes none by itself. */
  readonly backups: BackupPlan | null
  readonly rates: readonly RateLimit[]
  readonly quotas: readonly Quota[]
  readonly services: ServicesConfig
  /** What is right, and hardly meant: told when the server starts. */
  readonly doubts: readonly string[]
}

/** The least TTL of a lease in seconds: shorter ones would expire during an ordinary election. */
export const leaseTtlMin = (config: ServerConfig): number =>
  Math.ceil((1.5 * config.electionTimeoutMs) / 1000)

/** How long a request may take before it is answered with a timeout, as etcd counts it. */
export const requestTimeoutMs = (config: ServerConfig): number => 5000 + 2 * config.electionTimeoutMs
