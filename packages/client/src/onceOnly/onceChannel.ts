import type { Init, pb } from '@kvorum/protocol'
import type { CarriedOptions, Channel } from '../channel.js'
import type { CallKind } from '../classify.js'
import { isPromise } from '../isPromise.js'
import { METHODS, type Method } from '../method.js'
import { timeoutOf, type Settings } from '../options.js'
import type { OpenStream, StreamUse } from '../transport.js'
import { SessionWrite, type Write } from './sessionWrite.js'
import { WriteSessions, type Place } from './writeSessions.js'

const WRITES: ReadonlySet<string> = new Set(
  [METHODS.put, METHODS.deleteRange, METHODS.txn].map(({ path }) => path),
)

/** `wanted`: the client's option exactlyOnce. `aside`: carries what the client asks for itself, which no program has to hear of. */
export function once(inner: Channel, aside: Channel, wanted: boolean | undefined): Channel {
  if (wanted === false) return inner
  return new OnceChannel(inner, new WriteSessions(aside, wanted === true ? 'always' : 'whenOffered'))
}

/** Gives each write a place in a session, if there is one to be had. */
class OnceChannel implements Channel {
  readonly settings: Settings
  readonly closing: AbortSignal
  readonly #inner: Channel
  readonly #sessions: WriteSessions

  constructor(inner: Channel, sessions: WriteSessions) {
    this.settings = inner.settings
    this.closing = inner.closing
    this.#inner = inner
    this.#sessions = sessions
  }

  stream<Request, Response>(
    method: Method<Request, Response>,
    use?: StreamUse,
  ): Promise<OpenStream<Request, Response>> {
    return this.#inner.stream(method, use)
  }

  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions = {},
  ): Promise<Response> {
    if (method.path === METHODS.leases.path) return this.#leases(method, request, options)
    if (kind === 'read' || !WRITES.has(method.path) || options.needsNoSession === true)
      return this.#inner.unary(method, request, kind, options)
    return this.#write(method, request, options)
  }

  #write<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CarriedOptions,
  ): Promise<Response> {
    const now = this.settings.clock.now()
    const deadline = now + timeoutOf(this.settings, options)
    const write = { method, request, options, deadline }
    const place = this.#sessions.begin(now, deadline, options)
    if (!isPromise(place)) return this.#send(write, place, now)
    return place.then(found => this.#send(write, found, this.settings.clock.now()))
  }

  #send<Request, Response>(
    write: Write<Request, Response>,
    place: Place | null,
    now: number,
  ): Promise<Response> {
    if (place !== null) return new SessionWrite(this.#inner, write, place).send(now)
    const { method, request, options, deadline } = write
    return this.#inner.unary(
      method,
      request,
      'write',
      Object.assign({}, options, { timeoutMs: deadline - now }),
    )
  }

  /** Those that programs have had granted. */
  async #leases<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: CarriedOptions,
  ): Promise<Response> {
    const answer = await this.#inner.unary(method, request, 'read', options)
    const { leases } = answer as { readonly leases: readonly pb.LeaseStatus[] }
    return { ...answer, leases: leases.filter(({ ID }) => !this.#sessions.hasLease(ID)) }
  }
}
