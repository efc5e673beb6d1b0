import type { ChannelOptions } from '@grpc/grpc-js'
import { LIMITS } from '@kvorum/model'
import { isOn, textOf } from './arguments.js'
import { RETRY_DEFAULT, type RetryPolicy } from './backoff.js'
import { systemClock, type Clock } from './clock.js'
import { invalid } from './error.js'
import { positive, shown } from './numbers.js'
import { checkNames } from './optionNames.js'
import { quietly } from './quietly.js'
import { checkDiscovery, type DiscoveryOptions } from './servers/discovery.js'
import { checkStrategy, type Strategy } from './servers/strategy.js'
import type { Tracer } from './tracing.js'

/** The logging interface that the client uses. Compatible with pino. */
export interface Logger {
  debug(facts: object, text: string): void
  info(facts: object, text: string): void
  warn(facts: object, text: string): void
  error(facts: object, text: string): void
}

/** Certificates and keys in PEM format. Without `ca`, the system's certificate authorities are trusted. */
export interface TlsOptions {
  readonly ca?: string | Uint8Array
  readonly cert?: string | Uint8Array
  readonly key?: string | Uint8Array
  /** The name to expect in the server's certificate, if it differs from the host of the endpoint. */
  readonly serverName?: string
  /** Accept any certificate. Insecure: anyone on the network path can read and change everything. */
  readonly insecureSkipVerify?: boolean
}

export type AuthOptions =
  { readonly username: string; readonly password: string } | { readonly token: string }

export interface ConnectOptions {
  /**
   * host:port, http://host:port or https://host:port (with TLS). A Unix socket is unix:///path, or unixs:///path with TLS; its
   * certificate must be valid for localhost.
   */
  readonly endpoints: string | readonly string[]
  /** Lets the client discover the servers of the cluster. */
  readonly discovery?: DiscoveryOptions
  /** How to choose a server for calls that any server can handle. Default: 'roundRobin'. */
  readonly strategy?: Strategy
  /**
   * Send writes directly to the leader of their keys, which saves a hop between servers. While the leader is unknown, they go to any
   * server. With several shards, it can take a minute to notice a new leader; until then the old one forwards them. Default: true.
   */
  readonly toLeader?: boolean
  /**
   * Whether puts, deletes and transactions use a session, which lets the client retry them after a lost response
   * without applying them twice. By default, a write uses a session if the servers grant one, and is otherwise sent
   * without. With `true`, it rejects with the outcome `notApplied` if the servers refuse a session. With `false`, the
   * client never opens one, which saves the servers up to a seventh of the work per write, and more without `pipelining`.
   *
   * etcd has no sessions, so writes to it are sent without one even with `true`. Unless this is `false`, the client asks
   * such servers for a session again once a minute. A write without a session is not retried if it may have been applied.
   */
  readonly exactlyOnce?: boolean
  /** A user name and password, or a token, for a cluster with authentication enabled. */
  readonly auth?: AuthOptions
  /**
   * TLS settings for https endpoints and for endpoints without a scheme. Cannot be combined with an http endpoint.
   * `true` enables TLS with the system's certificate authorities, which is also the default for https.
   */
  readonly tls?: boolean | TlsOptions
  /** Default: nothing is logged. */
  readonly logger?: Logger
  /**
   * Creates a span for every call except streams. Compatible with OpenTelemetry tracers. The servers' spans join the
   * same trace.
   */
  readonly tracer?: Tracer
  /** Closes the client when aborted, even while it is connecting. */
  readonly signal?: AbortSignal
  /**
   * Timeout for a call, including connecting, signing in and retries, in milliseconds. Each call can override it.
   * Default: 10000. Requests of 8 KiB or more go to a server 16 MiB at a time, and their wait counts too.
   */
  readonly timeoutMs?: number
  /**
   * Timeout for a single attempt of a read or of an exactly-once write, in milliseconds. When it expires, the call is
   * retried, on another server if there is one. A read that has timed out twice gets twice as long for each further
   * attempt. Default: 4000.
   */
  readonly attemptTimeoutMs?: number
  /** Timeout for connecting to one server, in milliseconds. Default: 2000. */
  readonly connectTimeoutMs?: number
  readonly retry?: Partial<RetryPolicy>
  /** Maximum number of calls in flight. Further calls reject with ERR_KV_TOO_MANY_REQUESTS. Default: 10000. */
  readonly inFlightMax?: number
  /**
   * Send concurrent calls over one shared stream per kvorum server, which reduces overhead on both sides, and let
   * watches share streams if there are many. A burst of calls waits up to 250 ms for the stream to open. Default: true.
   * It is off if `channelOptions` limits messages to less than 1 MiB. Every call and watch then has its own stream.
   */
  readonly pipelining?: boolean
  /** Replaces the source of time and randomness, for tests. Default: `systemClock`. */
  readonly clock?: Clock
  /**
   * Options for the gRPC library. They override those that the client sets. A response larger than
   * `grpc.max_receive_message_length` rejects with ERR_KV_RESPONSE_TOO_LARGE; a write then has the outcome `applied`.
   */
  readonly channelOptions?: ChannelOptions
}

/** With discovery through DNS SRV records, endpoints are optional. */
export interface FindingOptions extends Omit<ConnectOptions, 'endpoints' | 'discovery'> {
  readonly endpoints?: ConnectOptions['endpoints']
  readonly discovery: DiscoveryOptions & { readonly srv: string }
}

export type AnyConnectOptions = ConnectOptions | FindingOptions

/** Options for a single call. */
export interface CallOptions {
  /**
   * Cancels the call, which then rejects with the signal's reason. A canceled write may still be applied. In that case,
   * a reason that is a KvorumError, such as that of `lock.signal`, is replaced by one with the same code and the
   * outcome `unknown`.
   */
  readonly signal?: AbortSignal
  /** Timeout for this call, including retries, in milliseconds. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number
  /** Overrides the client's retry policy for this call. */
  readonly retry?: Partial<RetryPolicy>
}

export interface Settings {
  readonly timeoutMs: number
  readonly attemptTimeoutMs: number
  readonly connectTimeoutMs: number
  readonly retry: RetryPolicy
  readonly inFlightMax: number
  readonly pipelining: boolean
  readonly clock: Clock
  readonly logger: Logger
}

const nothing = (): void => undefined
const SILENT: Logger = { debug: nothing, info: nothing, warn: nothing, error: nothing }

export function settingsOf(options: AnyConnectOptions): Settings {
  checkNames('connect', options)
  if (typeof options.tls === 'object') checkNames('tls', options.tls)
  if (options.auth !== undefined) checkAuth(options.auth)
  if (options.discovery !== undefined) checkDiscovery(options.discovery)
  if (options.strategy !== undefined) checkStrategy(options.strategy, options.discovery)
  if (options.tracer !== undefined && typeof options.tracer?.startSpan !== 'function')
    throw invalid(`tracer must have a startSpan method, but got ${shown(options.tracer)}`)
  for (const name of ['toLeader', 'exactlyOnce'] as const)
    if (!['boolean', 'undefined'].includes(typeof options[name]))
      throw invalid(`${name} must be true or false, not ${shown(options[name])}`)
  return {
    timeoutMs: positive('timeoutMs', options.timeoutMs ?? 10_000),
    attemptTimeoutMs: positive('attemptTimeoutMs', options.attemptTimeoutMs ?? 4_000),
    connectTimeoutMs: positive('connectTimeoutMs', options.connectTimeoutMs ?? 2_000),
    retry: retryOf(RETRY_DEFAULT, options.retry),
    inFlightMax: positive('inFlightMax', options.inFlightMax ?? LIMITS.pendingRequestsMax / 2),
    pipelining: isOn(options.pipelining ?? true) && takesSharedMessages(options.channelOptions),
    clock: clockOf(options.clock ?? systemClock),
    logger: loggerOf(options.logger),
  }
}

/** Many calls share one message of a pipelined stream. One that is over a limit would end the stream, and fail them all. */
const SHARED_MESSAGE_BYTES_MAX = 1024 * 1024

const takesSharedMessages = (options: ChannelOptions | undefined): boolean =>
  [options?.['grpc.max_receive_message_length'], options?.['grpc.max_send_message_length']].every(
    (bytes = -1) => bytes === -1 || bytes >= SHARED_MESSAGE_BYTES_MAX,
  )

/** The client logs only when something fails, so a wrong logger would go unnoticed until the first outage. */
function loggerOf(given: Logger | undefined): Logger {
  if (!given) return SILENT
  if (typeof given.debug === 'function' || typeof given.warn === 'function') return guarded(given)
  throw invalid(
    `logger must have the methods debug, info, warn and error, as console does, but got ${shown(given)}`,
  )
}

const guarded = (logger: Logger): Logger => ({
  debug: (facts, text) => quietly(() => logger.debug(facts, text)),
  info: (facts, text) => quietly(() => logger.info(facts, text)),
  warn: (facts, text) => quietly(() => logger.warn(facts, text)),
  error: (facts, text) => quietly(() => logger.error(facts, text)),
})

function clockOf(given: Clock): Clock {
  if (typeof given.now === 'function') return given
  throw invalid(
    `clock must have the methods now, timer and random, as systemClock does, but got ${shown(given)}`,
  )
}

function checkAuth(auth: AuthOptions): void {
  checkNames('auth', auth)
  for (const [name, given] of Object.entries(auth)) textOf(`auth.${name}`, given)
}

/** The timeout of one call. Zero or less is valid: the call then times out. */
export function timeoutOf(settings: Settings, { timeoutMs }: CallOptions): number {
  if (timeoutMs === undefined) return settings.timeoutMs
  if (typeof timeoutMs === 'number' && !Number.isNaN(timeoutMs)) return timeoutMs
  throw invalid(`timeoutMs must be a number, not ${shown(timeoutMs)}`)
}

export function retryOf(base: RetryPolicy, given: Partial<RetryPolicy> | undefined): RetryPolicy {
  if (given === undefined) return base
  checkNames('retry', given)
  const policy = { ...base, ...given }
  positive('retry.attemptsMax', policy.attemptsMax)
  positive('retry.initialMs', policy.initialMs)
  positive('retry.maxMs', policy.maxMs)
  return policy
}
