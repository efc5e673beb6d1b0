import type { Init, pb } from '@kvorum/protocol'
import type { CarriedOptions, Channel } from './channel.js'
import type { CallKind } from './classify.js'
import type { Target } from './endpoint.js'
import { KvorumError } from './error.js'
import { isIdle, localReadOf, type LocalRead } from './localRead.js'
import { METHODS, type Method } from './method.js'
import { timeoutOf, type Settings } from './options.js'
import type { Ask } from './servers/ask.js'
import { Distances } from './servers/distances.js'
import type { Guide } from './servers/guide.js'
import { Route } from './servers/route.js'
import type { OpenStream, StreamUse, Transport } from './transport.js'

/** Whose answers tell of the store's newest revision. */
const KV: ReadonlySet<string> = new Set(
  [METHODS.range, METHODS.put, METHODS.deleteRange, METHODS.txn].map(({ path }) => path),
)

/** Members follow within milliseconds; one that does not is tried again after this time. */
const BEHIND_MS = 100

/**
 * Reads that a server answers from its own copy are never older than what the client has seen, nor than they may be. The revision in
 * an answer tells how new it is.
 */
export class FreshChannel implements Channel {
  readonly settings: Settings
  readonly closing: AbortSignal
  readonly #transport: Transport
  readonly #guide: Guide
  readonly #distances: Distances
  /** Servers that were asked in vain, and until when others are asked instead. */
  readonly #behind = new WeakMap<Target, number>()
  /** The newest that any answer has told of. */
  #revision = 0
  /** When the latest question was sent that a majority has answered: what was confirmed before is at `#revision` or below. */
  #currentAt = -Infinity

  constructor(transport: Transport, guide: Guide) {
    this.settings = transport.settings
    this.closing = transport.closing
    this.#transport = transport
    this.#guide = guide
    const ask: Ask = (target, method, request) => transport.aside(target, method, request)
    this.#distances = new Distances(ask, transport.settings.clock)
  }

  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions = {},
  ): Promise<Response> {
    if (!KV.has(method.path) || isIdle(method.path, request)) {
      const answer = this.#guide.unary(method, request, kind, options)
      // A revocation deletes the keys of its lease.
      return method.path === METHODS.leaseRevoke.path ? answer.then(this.#see) : answer
    }
    const read = kind === 'read' ? localReadOf(method.path, request, options.maxAgeMs) : null
    if (read === null) return this.#current(method, request, kind, options)
    return this.#fresh(method, read, options)
  }

  async #fresh<Request, Response>(
    method: Method<Request, Response>,
    read: LocalRead<Init<Request>>,
    options: CarriedOptions,
  ): Promise<Response> {
    const { clock } = this.settings
    const startedAt = clock.now()
    const left = (): CarriedOptions => ({
      ...options,
      timeoutMs: timeoutOf(this.settings, options) - (clock.now() - startedAt),
    })
    const current = (): Promise<Response> => this.#current(method, read.current, 'read', left())
    if (options.maxAgeMs === undefined) return (await this.#local(method, read.local, options)) ?? current()
    try {
      return (await this.#aged(method, read, options.maxAgeMs, left)) ?? (await current())
    } catch (error) {
      if (!(error instanceof KvorumError && error.code === 'ERR_KV_TOO_OLD')) throw error
      // It is cut off, which others need not be. If they are, it is the one that says what is wrong.
      return current().catch(() => Promise.reject(error))
    }
  }

  /** Null: what it would answer is too old. */
  async #local<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CarriedOptions,
  ): Promise<Response | null> {
    const route = new Route('read')
    route.mayBeOld = true
    route.isUnfit = target => this.settings.clock.now() < (this.#behind.get(target) ?? 0)
    const answer = await this.#seen(method, request, options, route)
    if (answer === null && route.target !== null)
      this.#behind.set(route.target, this.settings.clock.now() + BEHIND_MS)
    return answer
  }

  /**
   * Asks the nearest server, which may know by itself that its copy is new enough; where it does not say so, it is this client that
   * has to know. Once more if the client has seen something newer: the server then asks the others, and is as far as the client is.
   */
  async #aged<Request, Response>(
    method: Method<Request, Response>,
    { local, aged, renewed }: LocalRead<Init<Request>>,
    maxAgeMs: number,
    options: () => CarriedOptions,
  ): Promise<Response | null> {
    if (maxAgeMs === 0) return null
    const ask = async (request: Init<Request>, isKnown: boolean): Promise<Response | null> => {
      const sentAt = this.settings.clock.now()
      const route = new Route('read')
      route.mayBeOld = true
      route.suits = among => this.#distances.nearest(among)
      const answer = await this.#seen(method, request, options(), route)
      const ageMs = ageIn(answer)
      if (answer !== null && (ageMs > 0 || !isKnown))
        this.#currentAt = Math.max(this.#currentAt, sentAt - ageMs)
      return answer
    }
    const isKnown = this.settings.clock.now() - this.#currentAt < maxAgeMs
    return (await ask(isKnown ? local : aged, isKnown)) ?? (await ask(renewed, false))
  }

  /** Null: it is older than what this client has seen. */
  async #seen<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CarriedOptions,
    route: Route,
  ): Promise<Response | null> {
    const needed = this.#revision
    try {
      const answer = await this.#guide.unary(method, request, 'read', options, route)
      const revision = revisionIn(answer)
      if (revision < needed) return null
      this.#revision = Math.max(this.#revision, revision)
      return answer
    } catch (error) {
      if (error instanceof KvorumError && error.code === 'ERR_KV_FUTURE_REVISION') return null
      throw error
    }
  }

  async #current<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions,
  ): Promise<Response> {
    const sentAt = this.settings.clock.now()
    const before = this.#revision
    const answer = await this.#guide.unary(method, request, kind, options)
    const revision = revisionIn(answer)
    if (options.mayBeReplay === true) {
      // Its revision says nothing about how far the store is now.
      this.#revision = Math.max(this.#revision, revision)
      return answer
    }
    // The store was set back, as from a backup: what was seen of it before is gone.
    this.#revision = revision < before ? revision : Math.max(this.#revision, revision)
    this.#currentAt = Math.max(this.#currentAt, sentAt)
    return answer
  }

  /** What a watch has told of counts as seen, too. */
  stream<Request, Response>(
    method: Method<Request, Response>,
    use?: StreamUse,
  ): Promise<OpenStream<Request, Response>> {
    if (method.path !== METHODS.watch.path) return this.#transport.stream(method)
    const decode = (bytes: Uint8Array): Response => this.#see(method.decode(bytes))
    return this.#transport.stream({ ...method, decode }, use)
  }

  readonly #see = <Response>(response: Response): Response => {
    this.#revision = Math.max(this.#revision, revisionIn(response))
    return response
  }
}

const headerOf = (answer: unknown): pb.ResponseHeader | null =>
  (answer as { readonly header: pb.ResponseHeader | null } | null)?.header ?? null

const revisionIn = (answer: unknown): number => headerOf(answer)?.revision ?? 0

/** Since when a server that answered by itself had known that its copy was the newest; 0: it has asked the others, or does not say. */
const ageIn = (answer: unknown): number => headerOf(answer)?.age_ms ?? 0
