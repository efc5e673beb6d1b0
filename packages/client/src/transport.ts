import { setMaxListeners } from 'node:events'
import type { ClientDuplexStream, Metadata, ServiceError } from '@grpc/grpc-js'
import { LIMITS } from '@kvorum/model'
import { ERRORS, type Init } from '@kvorum/protocol'
import { AskedLearner, atOnce, Attempts, TokenRefused } from './attempts.js'
import type { CarriedOptions } from './channel.js'
import { classify, isServiceError, type CallKind } from './classify.js'
import { Session } from './credentials.js'
import type { Target } from './endpoint.js'
import type { Endpoints } from './endpoints.js'
import { closedError, KvorumError, notConnected } from './error.js'
import { metadataOf, NO_HEADERS, tokenIn, type Headers } from './headers.js'
import { isPromise } from './isPromise.js'
import { follow, unfollow, type Follower } from './linkedSignal.js'
import { METHODS, type Method } from './method.js'
import type { Route } from './servers/route.js'
import type { AuthOptions, CallOptions, Settings } from './options.js'
import { PendingCalls, type PendingCall } from './pendingCalls.js'
import { Convoy } from './pipe/convoy.js'
import { Ways } from './pipe/way.js'
import { send, type Attempt } from './send.js'
import { SendWindow } from './sendWindow.js'
import { invitesProgress } from './watchStreams/progress.js'

/** Every change of users or roles outdates all JSON Web Tokens, so this can happen to a fresh one, too. */
const TOKEN_OUTDATED: ReadonlySet<string> = new Set([
  ERRORS.authRevisionOld.text,
  'auth: revision in header is old',
])

/** A server refuses the token, not the request: worth one more attempt with a fresh token. */
const TOKEN_REFUSED: ReadonlySet<string> = new Set([
  'etcdserver: invalid auth token',
  ...TOKEN_OUTDATED,
  'etcdserver: user name is empty',
  // Some of etcd's maintenance calls report the same in its internal words.
  'auth: invalid auth token',
  'auth: user name is empty',
])

/** What the choice of servers asks in the background: a few things of each. */
const ASIDES_MAX = 1_000

/**
 * Streams that answer one request. Like a read, they wait for an election if they need a leader at all, and a leader that is lost
 * later does not end them.
 */
const DOWNLOADS: ReadonlySet<string> = new Set([
  METHODS.snapshot.path,
  METHODS.rangeStream.path,
  '/kvorum.v1.Past/Fetch',
])

/** A call without a token may have been judged by the name in its certificate, if authentication was off at the last login. */
const refusesToken = (details: string, headers: Headers): boolean =>
  TOKEN_REFUSED.has(details) || (details === ERRORS.permissionDenied.text && tokenIn(headers) === '')

/** The client has ended the stream itself, which says nothing about the server. */
const isOwnCancel = ({ details }: ServiceError): boolean => details === 'Cancelled on client'

/** As the reason for which a watch was canceled gives a status: `rpc error: code = ... desc = ...`. */
const detailsIn = (reason: string): string => reason.replace(/^rpc error: code = \w+ desc = /, '')

export type Stream<Request, Response> = ClientDuplexStream<Init<Request>, Response>

/** 'oneWatch': it carries a single watch, and so it may be part of a shared stream. 'loneWatch': the same, but it may not. */
export type StreamUse = 'oneWatch' | 'loneWatch' | 'any'

export interface OpenStream<Request, Response> {
  readonly stream: Stream<Request, Response>
  /** What the error that ended it means. */
  readonly fail: (error: ServiceError) => KvorumError
  /** Whether `reason`, given in an answer, is about the token alone; the next stream then has another. */
  readonly renewed: (reason: string) => boolean
  /** Leaves its server out for a while, because it does not respond. False: there is no other. */
  readonly avoidServer: () => boolean
  /** Makes a background call to its server. Null: the client does not batch calls to that server. */
  readonly aside: Aside | null
}

export type Aside = <Request, Response>(
  method: Method<Request, Response>,
  request: Init<Request>,
) => Promise<Response>

/** The server of an attempt, and what the client knew and sent at that time. */
interface Asked {
  readonly endpoint: Target
  readonly headers: Headers
  /** It was known to be a learner when it was chosen, so there was no better one. */
  readonly wasLearner: boolean
}

/** Sends calls: picks a server, repeats what may be repeated, and turns every failure into a KvorumError. */
export class Transport {
  readonly settings: Settings
  readonly #asides = new PendingCalls(ASIDES_MAX)
  /** The request for a token, which all calls share. */
  readonly #signIn = new PendingCalls(1)
  readonly #endpoints: Endpoints
  readonly #session: Session
  readonly #closing = new AbortController()
  readonly #pending: PendingCalls
  /** Null: every call goes by itself. */
  readonly #ways: Ways | null
  readonly #convoy = new Convoy()
  readonly #windows = new WeakMap<Target, SendWindow>()

  constructor(settings: Settings, endpoints: Endpoints, auth: AuthOptions | undefined) {
    this.settings = settings
    this.#pending = new PendingCalls(settings.inFlightMax)
    this.#ways = settings.pipelining ? new Ways(settings.clock) : null
    // Every watch listens.
    setMaxListeners(0, this.#closing.signal)
    this.#endpoints = endpoints
    this.#session = new Session(auth, (name, password) =>
      this.#signIn.run(undefined, call => this.#authenticate(name, password, call)),
    )
  }

  get closed(): boolean {
    return this.#closing.signal.aborted
  }

  /** Aborted when the client is closed; for what outlives a single call. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  close(cause?: Error): void {
    if (this.closed) return
    this.#asides.close()
    this.#closing.abort(closedError('notApplied', cause))
    this.#pending.close(cause)
    this.#signIn.close()
    this.#ways?.close()
    this.#endpoints.close()
  }

  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions = {},
    route: Route | null = null,
  ): Promise<Response> {
    return this.#pending.run(options.signal, call =>
      this.#repeated(method, request, kind, options, route, call),
    )
  }

  /** To one server, which need not be among the endpoints, and repeated only for a fresh token. */
  async unaryTo<Request, Response>(
    endpoint: Target,
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CallOptions = {},
    pending = this.#pending,
  ): Promise<Response> {
    const attempts = new Attempts(this.settings, options)
    return pending.run(options.signal, async call => {
      for (let isRetry = false; ; isRetry = true) {
        const failure = await endpoint.ready(Math.min(attempts.leftMs(), this.settings.connectTimeoutMs))
        if (failure !== null) throw notConnected(failure)
        const asked = this.#session.headers()
        const headers = isPromise(asked) ? await attempts.untilToken(asked) : asked
        try {
          const timeoutMs = attempts.leftMs()
          const message = method.encode(request)
          return await send(
            { endpoint, way: null, method, message, headers, session: null, timeoutMs, kind },
            call,
          )
        } catch (error) {
          if (!isServiceError(error)) throw error
          if (isRetry || !refusesToken(error.details, headers) || !this.#session.renew(headers))
            throw classify(error, kind)
        }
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
  async stream<Request, Response>(
    method: Method<Request, Response>,
    use: StreamUse = 'any',
  ): Promise<OpenStream<Request, Response>> {
    const endpoint = await this.#endpoints.acquire()
    const wasLearner = endpoint.standing.isLearner
    const headers = await this.#session.headers()
    if (this.closed) throw closedError()
    const metadata = metadataOf(headers)
    if (!DOWNLOADS.has(method.path)) metadata.set('hasleader', 'true')
    const way = this.#ways?.to(endpoint) ?? null
    const stream: Stream<Request, Response> =
      use === 'oneWatch' && way !== null
        ? way.watches.open(method, metadata, tokenIn(headers))
        : endpoint.client.makeBidiStreamRequest(method.path, method.encode, method.decode, metadata)
    // Whoever iterates the stream hears of its errors; those that come later concern nobody.
    stream.on('error', () => undefined)
    // Closing the channel leaves its streams alone, and with them the process.
    const canceller: Follower = { abort: () => stream.cancel() }
    follow(this.closing, canceller)
    if (use !== 'any') {
      endpoint.standing.watches.add(canceller)
      stream.once('metadata', (told: Metadata) => (endpoint.standing.hidesProgress = !invitesProgress(told)))
    }
    const stopFollowing = this.#endpoints.keepFollowing()
    stream.on('status', () => {
      unfollow(this.closing, canceller)
      endpoint.standing.watches.delete(canceller)
      stopFollowing?.()
    })
    return {
      stream,
      fail: error =>
        isOwnCancel(error)
          ? classify(error, 'read')
          : (this.#failed(error, 'read', { endpoint, headers, wasLearner }, false) as KvorumError),
      renewed: reason => refusesToken(detailsIn(reason), headers) && this.#session.renew(headers),
      avoidServer: () => {
        if (this.#endpoints.isOne) return false
        endpoint.avoid()
        return true
      },
      aside: way && ((other, request) => this.aside(endpoint, other, request)),
    }
  }

  /** What an attempt's failure means; also makes the next attempt avoid the server, or take a new token. */
  #failed(
    error: unknown,
    kind: CallKind,
    { endpoint, headers, wasLearner }: Asked,
    renewed: boolean,
  ): unknown {
    if (!isServiceError(error)) return error
    const failure = classify(error, kind)
    if (failure.retryable || (failure.indeterminate && failure.code !== 'ERR_KV_NO_SPACE')) endpoint.avoid()
    const mayRenew = !renewed || TOKEN_OUTDATED.has(error.details)
    if (refusesToken(error.details, headers) && mayRenew && this.#session.renew(headers))
      return atOnce(failure, new TokenRefused())
    if (failure.code !== 'ERR_KV_LEARNER') return failure
    endpoint.standing.isLearner = true
    return wasLearner || this.#endpoints.isOne ? failure : atOnce(failure, new AskedLearner())
  }

  /** All attempts of one call. It is one function, because every `async` layer is paid for with each call. */
  async #repeated<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions,
    route: Route | null,
    call: PendingCall,
  ): Promise<Response> {
    const message = method.encode(request)
    const attempts = new Attempts(this.settings, options)
    const others = route?.headers ?? NO_HEADERS
    for (;;) {
      let sent: (Attempt<Response> & Asked) | null = null
      try {
        const endpoint = await this.#serverFor(attempts, route)
        const wasLearner = endpoint.standing.isLearner
        const asked = this.#session.headers(others)
        const headers = isPromise(asked) ? await attempts.untilToken(asked) : asked
        const way = this.#ways?.to(endpoint) ?? null
        const opening = way?.prepare(method.path, message, headers)?.wait(attempts.leftMs()) ?? null
        if (opening !== null) await opening
        sent = {
          endpoint,
          way,
          method,
          message,
          headers,
          session: options.session ?? null,
          timeoutMs: attempts.timeoutMs(kind),
          kind,
          wasLearner,
        }
        return await (message.length < LIMITS.largeRequestBytes
          ? send(sent, call)
          : this.#sendLarge(sent, attempts, call))
      } catch (error) {
        if (call.aborted !== null) throw error
        const failure = sent === null ? error : this.#failed(error, kind, sent, attempts.hasRenewedToken)
        if (failure instanceof KvorumError && !failure.indeterminate) call.mayHaveEffect = false
        await attempts.pauseOrThrow(failure, this.closing)
        if (call.aborted !== null) throw failure
      }
    }
  }

  #sendLarge<Response>(attempt: Attempt<Response>, attempts: Attempts, call: PendingCall): Promise<Response> {
    const { endpoint, message, kind, timeoutMs } = attempt
    const window = this.#windows.get(endpoint) ?? new SendWindow(this.settings.clock)
    this.#windows.set(endpoint, window)
    return window.run(message.length, call, timeoutMs, () =>
      send({ ...attempt, timeoutMs: attempts.timeoutMs(kind) }, call),
    )
  }

  #serverFor(attempts: Attempts, route: Route | null): Target | Promise<Target> {
    // A call that has failed has to choose for itself.
    if (route === null || !route.mayJoin || route.target !== null)
      return this.#endpoints.acquire(attempts.leftMs(), route)
    const shared = this.#convoy.join()
    if (shared !== null) {
      route.goesTo(shared)
      return shared
    }
    const chosen = this.#endpoints.acquire(attempts.leftMs(), route)
    if (!isPromise(chosen) && this.#ways?.to(chosen)?.isPiped === true) this.#convoy.begin(chosen)
    return chosen
  }

  async #authenticate(name: string, password: string, call: PendingCall): Promise<string> {
    const { settings } = this
    const endpoint = await this.#endpoints.acquire()
    const wasLearner = endpoint.standing.isLearner
    const method = METHODS.authenticate
    const message = method.encode({ name, password })
    const timeoutMs = settings.attemptTimeoutMs
    const headers = NO_HEADERS
    try {
      const attempt = {
        endpoint,
        way: null,
        method,
        message,
        headers,
        session: null,
        timeoutMs,
        kind: 'read',
      } as const
      return (await send(attempt, call)).token
    } catch (error) {
      // Whoever has a password need not know whether anybody asks for it.
      if (isServiceError(error) && error.details === ERRORS.authNotEnabled.text) return ''
      throw this.#failed(error, 'read', { endpoint, headers, wasLearner }, true)
    }
  }
}
