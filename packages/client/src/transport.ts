import { setMaxListeners } from 'node:events'
import { Metadata, type ClientDuplexStream, type ServiceError } from '@grpc/grpc-js'
import { ERRORS, type Init } from '@kvorum/protocol'
import { backoffMs } from './backoff.js'
import type { CarriedOptions } from './channel.js'
import { classify, isServiceError, type CallKind } from './classify.js'
import { sleep } from './clock.js'
import { Session } from './credentials.js'
import type { Target } from './endpoint.js'
import type { Endpoints } from './endpoints.js'
import { closedError, KvorumError, notConnected } from './error.js'
import { METHODS, type Method } from './method.js'
import type { Route } from './servers/route.js'
import { retryOf, timeoutOf, type AuthOptions, type CallOptions, type Settings } from './options.js'
import { newCall, PendingCalls, type PendingCall } from './pendingCalls.js'
import { Ways } from './pipe/way.js'
import { send } from './send.js'

/** A server refuses the token, not the request: worth one more attempt with a fresh token. */
const TOKEN_REFUSED: ReadonlySet<string> = new Set([
  'etcdserver: invalid auth token',
  'etcdserver: revision of auth store is old',
  'etcdserver: user name is empty',
])

/** What the choice of servers asks in the background: a few things of each. */
const ASIDES_MAX = 1_000

const refusesToken = (details: string): boolean => TOKEN_REFUSED.has(details)

/** As the reason for which a watch was canceled gives a status: `rpc error: code = ... desc = ...`. */
const detailsIn = (reason: string): string => reason.replace(/^rpc error: code = \w+ desc = /, '')

export type Stream<Request, Response> = ClientDuplexStream<Init<Request>, Response>

export interface OpenStream<Request, Response> {
  readonly stream: Stream<Request, Response>
  /** What the error that ended it means. */
  readonly fail: (error: ServiceError) => KvorumError
  /** Whether `reason`, given in an answer, is about the token alone; the next stream then has another. */
  readonly renewed: (reason: string) => boolean
}

/** Sends calls: picks a server, repeats what may be repeated, and turns every failure into a KvorumError. */
export class Transport {
  readonly settings: Settings
  readonly #asides = new PendingCalls(ASIDES_MAX)
  readonly #endpoints: Endpoints
  readonly #session: Session
  readonly #closing = new AbortController()
  readonly #pending: PendingCalls
  /** Null: every call goes by itself. */
  readonly #ways: Ways | null

  constructor(settings: Settings, endpoints: Endpoints, auth: AuthOptions | undefined) {
    this.settings = settings
    this.#pending = new PendingCalls(settings.inFlightMax)
    this.#ways = settings.pipelining ? new Ways() : null
    // Every watch listens.
    setMaxListeners(0, this.#closing.signal)
    this.#endpoints = endpoints
    this.#session = new Session(auth, (name, password) => this.#authenticate(name, password))
  }

  get closed(): boolean {
    return this.#closing.signal.aborted
  }

  /** Aborted when the client is closed; for what outlives a single call. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  close(): void {
    if (this.closed) return
    this.#asides.close()
    this.#closing.abort(closedError())
    this.#pending.close()
    this.#ways?.close()
    this.#endpoints.close()
  }

  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions = {},
    route: Route | null = null,
  ): Promise<Response> {
    const message = method.encode(request)
    return this.#pending.run(options.signal, call =>
      this.#repeated(options, call, async (left, renewed) => {
        const endpoint = await this.#endpoints.acquire(left(), route)
        const metadata = await this.#session.metadata(route?.headers, options.headers)
        const timeoutMs = kind === 'read' ? Math.min(left(), this.settings.attemptTimeoutMs) : left()
        try {
          const way = this.#ways?.to(endpoint) ?? null
          return await send({ endpoint, way, method, message, metadata, timeoutMs, kind }, call)
        } catch (error) {
          if (call.aborted !== null) throw error
          throw this.#failed(error, kind, endpoint, metadata, renewed)
        }
      }),
    )
  }

  /** To one server, which need not be among the endpoints, and without repetition. */
  async unaryTo<Request, Response>(
    endpoint: Target,
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CallOptions = {},
    pending = this.#pending,
  ): Promise<Response> {
    const timeoutMs = timeoutOf(this.settings, options)
    return pending.run(options.signal, async call => {
      const failure = await endpoint.ready(Math.min(timeoutMs, this.settings.connectTimeoutMs))
      if (failure !== null) throw notConnected(failure)
      const metadata = await this.#session.metadata()
      try {
        const message = method.encode(request)
        return await send({ endpoint, way: null, method, message, metadata, timeoutMs, kind }, call)
      } catch (error) {
        throw isServiceError(error) ? classify(error, kind) : error
      }
    })
  }

  /** A read that no program has asked for: it takes no place of one that has. */
  aside<Request, Response>(
    endpoint: Target,
    method: Method<Request, Response>,
    request: Init<Request>,
  ): Promise<Response> {
    const { attemptTimeoutMs: timeoutMs } = this.settings
    return this.unaryTo(endpoint, method, request, 'read', { timeoutMs }, this.#asides)
  }

  /**
   * A stream on a connected server. Without a deadline: a lost server shows by unanswered pings, and by
   * `hasleader` one that is cut off from its cluster.
   */
  async stream<Request, Response>(method: Method<Request, Response>): Promise<OpenStream<Request, Response>> {
    const endpoint = await this.#endpoints.acquire(this.settings.connectTimeoutMs)
    const metadata = await this.#session.metadata()
    if (this.closed) throw closedError()
    // A member without a leader can still be backed up.
    if (method.path !== METHODS.snapshot.path) metadata.set('hasleader', 'true')
    const stream = endpoint.client.makeBidiStreamRequest<Init<Request>, Response>(
      method.path,
      method.encode,
      method.decode,
      metadata,
    )
    // Whoever iterates the stream hears of its errors; those that come later concern nobody.
    stream.on('error', () => undefined)
    // Closing the channel leaves its streams alone, and with them the process.
    const cancel = (): void => stream.cancel()
    this.closing.addEventListener('abort', cancel, { once: true })
    stream.on('status', () => this.closing.removeEventListener('abort', cancel))
    return {
      stream,
      fail: error => this.#failed(error, 'read', endpoint, metadata, false) as KvorumError,
      renewed: reason => refusesToken(detailsIn(reason)) && this.#session.renew(metadata),
    }
  }

  /** What an attempt's failure means; also makes the next attempt avoid the server, or take a new token. */
  #failed(error: unknown, kind: CallKind, endpoint: Target, metadata: Metadata, renewed: boolean): unknown {
    if (!isServiceError(error)) return error
    const failure = classify(error, kind)
    if (failure.retryable || failure.indeterminate) endpoint.avoid()
    if (refusesToken(error.details) && !renewed && this.#session.renew(metadata))
      return atOnce(failure, new TokenRefused())
    if (failure.code !== 'ERR_KV_LEARNER') return failure
    const isNews = !endpoint.standing.isLearner
    endpoint.standing.isLearner = true
    return isNews && !this.#endpoints.isOne ? atOnce(failure, new AskedLearner()) : failure
  }

  async #repeated<Value>(
    options: CallOptions,
    call: PendingCall,
    attempt: (left: () => number, renewed: boolean) => Promise<Value>,
  ): Promise<Value> {
    const { clock, logger } = this.settings
    const retry = retryOf(this.settings.retry, options.retry)
    const deadline = clock.now() + timeoutOf(this.settings, options)
    const left = (): number => Math.max(deadline - clock.now(), 1)
    let renewed = false
    for (let failures = 1; ; failures++) {
      try {
        return await attempt(left, renewed)
      } catch (error) {
        if (call.aborted !== null || !(error instanceof KvorumError) || !error.retryable) throw error
        const refused = error.cause instanceof TokenRefused
        const isAtOnce = refused || error.cause instanceof AskedLearner
        const pause = isAtOnce ? 0 : backoffMs(retry, failures, clock.random())
        if (failures >= retry.attemptsMax || clock.now() + pause >= deadline) throw error
        renewed ||= refused
        logger.debug({ code: error.code, failures, pause }, 'call failed, trying again')
        if (pause > 0) await sleep(clock, pause)
        if (call.aborted !== null) throw error
      }
    }
  }

  async #authenticate(name: string, password: string): Promise<string> {
    const { settings } = this
    const endpoint = await this.#endpoints.acquire(settings.connectTimeoutMs)
    const method = METHODS.authenticate
    const message = method.encode({ name, password })
    const timeoutMs = settings.attemptTimeoutMs
    const metadata = new Metadata()
    try {
      const attempt = { endpoint, way: null, method, message, metadata, timeoutMs, kind: 'read' } as const
      return (await send(attempt, newCall())).token
    } catch (error) {
      // Whoever has a password need not know whether anybody asks for it.
      if (isServiceError(error) && error.details === ERRORS.authNotEnabled.text) return ''
      throw isServiceError(error) ? classify(error, 'read') : error
    }
  }
}

/** What another attempt need not wait for. */
const atOnce = ({ code, message, grpcStatus }: KvorumError, cause: Error): KvorumError =>
  new KvorumError(code, message, { grpcStatus, retryable: true, cause })

/** Marks an error that only a stale token caused. */
class TokenRefused extends Error {}

/** Marks one of a server that was not known to be a learner: others may answer. */
class AskedLearner extends Error {}
