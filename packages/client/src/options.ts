import type { ChannelOptions } from '@grpc/grpc-js'
import { LIMITS } from '@kvorum/model'
import { RETRY_DEFAULT, type RetryPolicy } from './backoff.js'
import { systemClock, type Clock } from './clock.js'
import { invalid } from './error.js'
import { positive, shown } from './numbers.js'
import { checkNames } from './optionNames.js'
import { checkDiscovery, type DiscoveryOptions } from './servers/discovery.js'
import { checkStrategy, type Strategy } from './servers/strategy.js'
import type { Tracer } from './tracing.js'

/** The logger that the client needs. A pino logger fits. */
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
  /** Which server gets a call that any server can answer. Default: 'roundRobin'. */
  readonly strategy?: Strategy
  /**
   * Send writes directly to the leader of their keys, which saves a hop between servers. While the leader is unknown, they go to any
   * server. Default: true.
   */
  readonly toLeader?: boolean
  /**
   * Retry writes until they are answered, and apply each exactly once. `true`: a write fails if the servers refuse that at the
   * moment. Default: it is sent without this guarantee then, as to an etcd, which does not support it. `false`: never.
   */
  readonly exactlyOnce?: boolean
  readonly auth?: AuthOptions
  /**
   * TLS settings for https endpoints and for those without a scheme. Rejected if an endpoint is http. `true` is TLS with the
   * system's certificate authorities, which is also the default for https.
   */
  readonly tls?: boolean | TlsOptions
  /** Silent by default. */
  readonly logger?: Logger
  /** Creates a span for every call except streams. An OpenTelemetry tracer fits. The servers' spans become part of the trace. */
  readonly tracer?: Tracer
  /** Closes the client when aborted, even while it is connecting. */
  readonly signal?: AbortSignal
  /** Timeout of a call including retries, in milliseconds. Each call can override it. Default: 10000. */
  readonly timeoutMs?: number
  /** Timeout of one attempt of a read, in milliseconds; then another server is asked. Default: 4000. */
  readonly attemptTimeoutMs?: number
  /** Timeout of connecting to one server, in milliseconds. Default: 2000. */
  readonly connectTimeoutMs?: number
  readonly retry?: Partial<RetryPolicy>
  /** Maximum number of calls in progress; further calls are rejected. Default: 10000. */
  readonly inFlightMax?: number
  /** Let concurrent calls share one stream to each kvorum server, which costs both sides less. Default: true. */
  readonly pipelining?: boolean
  readonly clock?: Clock
  /** Options for the gRPC library. They override those that the client sets. */
  readonly channelOptions?: ChannelOptions
}

/** With discovery through DNS SRV records, endpoints are optional. */
export interface FindingOptions extends Omit<ConnectOptions, 'endpoints' | 'discovery'> {
  readonly endpoints?: ConnectOptions['endpoints']
  readonly discovery: DiscoveryOptions & { readonly srv: string }
}

export type AnyConnectOptions = ConnectOptions | FindingOptions

/** Options of a single call. */
export interface CallOptions {
  readonly signal?: AbortSignal
  readonly timeoutMs?: number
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
    throw invalid(`tracer must have a method startSpan, and ${shown(options.tracer)} has none`)
  for (const name of ['toLeader', 'exactlyOnce'] as const)
    if (!['boolean', 'undefined'].includes(typeof options[name]))
      throw invalid(`${name} must be true or false, not ${shown(options[name])}`)
  return {
    timeoutMs: positive('timeoutMs', options.timeoutMs ?? 10_000),
    attemptTimeoutMs: positive('attemptTimeoutMs', options.attemptTimeoutMs ?? 4_000),
    connectTimeoutMs: positive('connectTimeoutMs', options.connectTimeoutMs ?? 2_000),
    retry: retryOf(RETRY_DEFAULT, options.retry),
    inFlightMax: positive('inFlightMax', options.inFlightMax ?? LIMITS.pendingRequestsMax / 2),
    pipelining: options.pipelining ?? true,
    clock: options.clock ?? systemClock,
    logger: options.logger ?? SILENT,
  }
}

function checkAuth(auth: AuthOptions): void {
  checkNames('auth', auth)
  for (const [name, given] of Object.entries(auth))
    if (typeof given !== 'string') throw invalid(`auth.${name} must be text, not ${shown(given)}`)
}

/** Of one call; what has run out already fails as such. */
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
