import { Registry } from 'prom-client'
import { type KvNode, type LeaseId, type NodeStatus, type ReplyHeader, type Term } from '@kvorum/model'
import {
  answerEncoder,
  toHeader,
  type AnswerEncoder,
  type HeaderMessage,
  type Identity,
} from '@kvorum/protocol'
import { leaseTtlMin, requestTimeoutMs, type ServerConfig } from '../config/config.js'
import { AuthService } from '../auth/authService.js'
import { SimpleTokens } from '../auth/simpleTokens.js'
import type { Quota } from '../config/quotaFlags.js'
import type { RateLimit } from '../config/rateFlags.js'
import type { AuditLog } from '../auth/auditLog.js'
import type { Tokens } from '../auth/tokens.js'
import type { Logger } from '../logging.js'
import { UNTIMED } from '../metrics/disk.js'
import { Questions } from '../node/questions.js'
import { EventLog } from '../overview/eventLog.js'
import { Overview, type OverviewSources } from '../overview/overview.js'
import { VitalsMeter } from '../overview/vitals.js'
import { ClusterTimes } from '../past/clusterTimes.js'
import { RevisionTimes } from '../past/revisionTimes.js'
import { Transfers } from '../past/transfers.js'
import { Snapshots } from '../snapshot/snapshots.js'
import { createMetrics, type ServerMetrics } from '../metrics/index.js'
import { Quotas } from '../quotas/quotas.js'
import type { EncodedPage } from '../rpc/gatherRange.js'
import { NO_TLS, type TlsStatus } from '../tls/setup.js'
import type { Tracing } from '../tracing/tracing.js'
import { Arrivals } from './arrivals.js'
import { LargeReads } from './bursts/largeReads.js'
import { SharedPages } from './bursts/sharedPages.js'
import { Uploads } from './bursts/uploads.js'
import { watchLeader, type LeaderWatch } from './leader.js'
import { createLeaseIds } from './leaseIds.js'
import { Overload } from './overload.js'
import { PageRoom } from './pageRoom.js'
import { Rates } from './rates.js'

/** The bounds that apply at the door. */
export interface EdgeLimits {
  readonly requestBytesMax: number
  readonly txnOpsMax: number
  /** Unary requests under way in this node. */
  readonly pendingRequestsMax: number
  readonly streamsPerConnectionMax: number
  readonly watchersPerStreamMax: number
  /** Of one user at this member, where authentication is on. */
  readonly requestsPerUserMax: number
  readonly watchersPerUserMax: number
  readonly grantsPerUserMax: number
  readonly leaseTtlMinSeconds: number
  readonly slowRequestMs: number
  readonly requestTimeoutMs: number
  /** Changes of the members that would endanger the quorum are refused. */
  readonly strictReconfig: boolean
  /** At a time; 0: none may be added. */
  readonly learnersMax: number
  readonly rates: readonly RateLimit[]
  readonly quotas: readonly Quota[]
}

export function edgeLimits(config: ServerConfig): EdgeLimits {
  return {
    requestBytesMax: config.maxRequestBytes,
    txnOpsMax: config.maxTxnOps,
    pendingRequestsMax: config.maxPendingRequests,
    streamsPerConnectionMax: config.maxConcurrentStreams,
    watchersPerStreamMax: config.maxWatchersPerStream,
    requestsPerUserMax: config.maxRequestsPerUser,
    watchersPerUserMax: config.maxWatchersPerUser,
    grantsPerUserMax: config.maxGrantsPerUser,
    leaseTtlMinSeconds: leaseTtlMin(config),
    slowRequestMs: config.slowRequestMs,
    requestTimeoutMs: requestTimeoutMs(config),
    strictReconfig: config.strictReconfigCheck,
    learnersMax: config.maxLearners,
    rates: config.rates,
    quotas: config.quotas,
  }
}

/** What every handler works with: one per server, whatever the transport. */
export interface Edge {
  readonly node: KvNode
  /** The same, without the checks of a caller's permissions that `node` may have in front. */
  readonly unguarded: KvNode
  readonly limits: EdgeLimits
  readonly logger: Logger
  readonly metrics: ServerMetrics
  readonly leader: LeaderWatch
  readonly snapshots: Snapshots
  readonly auth: AuthService
  /** Null: calls are not counted against limits. */
  readonly rates: Rates | null
  /** Null: what is stored has no bound but that of the whole store. */
  readonly quotas: Quotas | null
  /** Null: nobody wants to know. */
  readonly audit: AuditLog | null
  /** Null: no call is traced. */
  readonly tracing: Tracing | null
  /** A lease id for a client that leaves the choice to the server: positive, never 0. */
  readonly pickLeaseId: () => LeaseId
  readonly state: EdgeState
  /** What the members tell of themselves. */
  readonly overview: Overview
  /** When there was which revision: as this member knows it, and as all of them do. */
  readonly times: RevisionTimes
  readonly clusterTimes: ClusterTimes
  /** Files for backups, on their way to clients. */
  readonly transfers: Transfers
  /** Of answers that need nothing but the node's reply. */
  readonly answers: AnswerEncoder
  /** What large answers hold. */
  readonly pages: PageRoom
  readonly sharedPages: SharedPages<EncodedPage>
  /** Where large reads and large requests wait their turn. */
  readonly reads: LargeReads
  readonly uploads: Uploads
  readonly arrivals: Arrivals
}

export interface EdgeState {
  /** Greatest term in any header so far: what clients see never goes back. */
  term: number
  /** How far the log was when somebody was told last. */
  progress: LogProgress
  /** Unary requests under way. */
  pending: number
  /** Calls that wait for a lock or an election; they are not among `pending`. */
  waiting: number
  /** Events handed to the transports of watch streams and not taken yet. */
  pendingEvents: number
  /** Streams open, to be ended when the server stops. */
  readonly streams: Set<{ stop(): void }>
  /** Clients were told to go elsewhere: their calls are answered until they have, and no new streams are opened. */
  leaving: boolean
  stopping: boolean
  /** Slow requests are told at most once a second. */
  readonly slowLog: { quietUntil: number; unsaid: number }
  /** Null in a simulation, where the time that calls really take means nothing. */
  overload: Overload | null
}

/** Nobody else is asked, and nothing is remembered. */
const noSources = (): Omit<OverviewSources, 'tls' | 'quotas'> => ({
  disk: UNTIMED,
  questions: new Questions(),
  events: new EventLog(),
  times: new RevisionTimes(),
})

/** As without any flag. */
const noUsers = () => ({ tokens: new SimpleTokens(300_000), audit: null })

/** `dataDir` null: the node is simulated, and no file is touched. */
export function createEdge(
  node: KvNode,
  limits: EdgeLimits,
  logger: Logger,
  electionTimeoutMs: number,
  dataDir: string | null,
  tls: () => TlsStatus = () => NO_TLS,
  users: { readonly tokens: Tokens; readonly audit: AuditLog | null } = noUsers(),
  registry: Registry = new Registry(),
  tracing: Tracing | null = null,
  sources: Omit<OverviewSources, 'tls' | 'quotas'> = noSources(),
): Edge {
  const leader = watchLeader(node, electionTimeoutMs)
  const state: EdgeState = {
    term: 0,
    progress: { logTerm: 0, committed: 0, applied: 0 },
    pending: 0,
    waiting: 0,
    pendingEvents: 0,
    streams: new Set(),
    leaving: false,
    stopping: false,
    slowLog: { quietUntil: 0, unsaid: 0 },
    overload: new Overload(),
  }
  const pages = new PageRoom()
  const reads = new LargeReads(node, limits)
  const uploads = new Uploads()
  const quotas =
    limits.quotas.length === 0 ? null : new Quotas({ node, limits, logger, pages }, limits.quotas)
  const metrics = createMetrics(registry, node, {
    pendingEvents: () => state.pendingEvents,
    queuedLarge: () => reads.queued + uploads.queued,
    tls,
    quotas,
  })
  const overview = new Overview(node, dataDir, new VitalsMeter(metrics.calls, sources.disk), {
    ...sources,
    tls,
    quotas,
  })
  const snapshots = new Snapshots(node, dataDir, logger)
  return {
    node: reads.node,
    unguarded: node,
    arrivals: new Arrivals(),
    limits,
    logger,
    leader,
    auth: new AuthService(users.tokens, limits),
    rates: limits.rates.length === 0 ? null : new Rates(limits.rates),
    quotas,
    audit: users.audit,
    tracing,
    snapshots,
    metrics,
    overview,
    times: sources.times,
    clusterTimes: new ClusterTimes(overview, sources.times),
    transfers: new Transfers(snapshots),
    pickLeaseId: createLeaseIds(),
    state,
    answers: answerEncoder({ cluster: node.cluster, member: node.self }),
    pages,
    sharedPages: new SharedPages(),
    reads,
    uploads,
  }
}

export function closeEdge(edge: Edge): void {
  edge.auth.close()
  edge.leader.close()
  edge.quotas?.close()
  edge.metrics.close()
  edge.overview.close()
  edge.clusterTimes.close()
  edge.transfers.close()
}

/** The header of an answer: who answers, at which revision, in which term. */
export const responseHeader = (edge: Edge, header: ReplyHeader): HeaderMessage =>
  toHeader(identity(edge), { ...header, term: termFloor(edge, header.term) })

export const identity = ({ node }: Edge): Identity => ({ cluster: node.cluster, member: node.self })

/** How far a log is. */
export type LogProgress = Pick<NodeStatus, 'logTerm' | 'committed' | 'applied'>

/**
 * What to show of that: never less than was shown before, though this member may have lost the shard whose log it was.
 * What has not been applied yet is always that of now.
 */
export function progressFloor({ state }: Edge, now: LogProgress): LogProgress {
  const { logTerm, committed, applied } = state.progress
  const index = Math.max(committed, now.committed)
  state.progress = {
    logTerm: Math.max(logTerm, now.logTerm),
    committed: index,
    applied: Math.max(applied, index - (now.committed - now.applied)),
  }
  return state.progress
}

/** The term to show: never less than one already shown. */
export function termFloor({ state }: Edge, term: Term): Term {
  state.term = Math.max(state.term, term)
  return state.term
}
