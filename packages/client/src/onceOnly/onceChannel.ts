import { isJudged, type ErrorCode } from '@kvorum/model'
import { ERRORS, type Init, type pb } from '@kvorum/protocol'
import { backoffMs } from '../backoff.js'
import type { CarriedOptions, Channel } from '../channel.js'
import { codeOf, type CallKind } from '../classify.js'
import { sleep } from '../clock.js'
import { inDoubt, KvorumError } from '../error.js'
import type { Headers } from '../headers.js'
import { isPromise } from '../isPromise.js'
import { linkSignals } from '../linkedSignal.js'
import { METHODS, type Method } from '../method.js'
import { retryOf, timeoutOf, type Settings } from '../options.js'
import type { OpenStream, StreamUse } from '../transport.js'
import { WriteSessions, type Place } from './writeSessions.js'

const WRITES: ReadonlySet<string> = new Set(
  [METHODS.put, METHODS.deleteRange, METHODS.txn].map(({ path }) => path),
)

/** Refusals that the servers keep as the answer to a write, so that they hold for all its sendings. */
const JUDGED: ReadonlySet<string> = new Set((Object.keys(ERRORS) as ErrorCode[]).filter(isJudged).map(codeOf))

/**
 * The client never acknowledges a write that it is still sending. If the servers say so, another client has the same session
 * id, as can happen after a restore.
 */
const SESSION_GONE: ReadonlySet<string> = new Set([codeOf('sessionNotFound'), codeOf('sequenceAcknowledged')])

type Send<Response> = (timeoutMs: number, headers?: Headers, mayBeReplay?: boolean) => Promise<Response>

/** `wanted`: the client's option exactlyOnce. `aside`: carries what the client asks for itself, which no program has to hear of. */
export function once(inner: Channel, aside: Channel, wanted: boolean | undefined): Channel {
  if (wanted === false) return inner
  return new OnceChannel(inner, new WriteSessions(aside, wanted === true ? 'always' : 'whenOffered'))
}

/**
 * Sends a write again until it is answered, as reads are, because the servers carry it out once:
 *
 *     write --> lost --> again --> lost --> again --> the first answer
 */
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
    const send: Send<Response> = (timeoutMs, headers, mayBeReplay = false) =>
      this.#inner.unary(
        method,
        request,
        'write',
        Object.assign({}, options, headers ? { timeoutMs, headers, mayBeReplay } : { timeoutMs }),
      )
    const sendAt = (place: Place | null): Promise<Response> =>
      place === null
        ? send(deadline - this.settings.clock.now())
        : this.#untilAnswered(send, place, deadline, options)
    const place = this.#sessions.begin(now, deadline, options)
    return isPromise(place) ? place.then(sendAt) : sendAt(place)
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

  async #untilAnswered<Response>(
    send: Send<Response>,
    { session, sequence }: Place,
    deadline: number,
    options: CarriedOptions,
  ): Promise<Response> {
    const { clock, attemptTimeoutMs, retry: usual } = this.settings
    /** Of a sending that may have had its effect. */
    let doubt: KvorumError | null = null
    try {
      for (let failures = 1; ; failures++) {
        session.lease.renewInTime()
        try {
          const left = Math.max(deadline - clock.now(), 1)
          const answer = await send(
            Math.min(left, attemptTimeoutMs),
            session.headers(sequence),
            doubt !== null,
          )
          session.answeredBy((answer as Pick<pb.PutResponse, 'header'>).header)
          return answer
        } catch (error) {
          const isGivenUp = options.signal?.aborted === true || this.closing.aborted
          if (isGivenUp) throw doubt === null ? error : inDoubt(error)
          if (!(error instanceof KvorumError) || JUDGED.has(error.code)) throw error
          // Servers send a write on to each other more than once: nobody can tell whether it was carried out before.
          if (SESSION_GONE.has(error.code)) session.lease.gone()
          // A shard that is full of saved responses takes no acknowledgements either. Only the end of a session frees it.
          if (error.code === 'ERR_KV_TOO_MANY_REQUESTS') session.lease.letExpire()
          if (error.outcome === 'unknown') doubt ??= error
          const retry = retryOf(usual, options.retry)
          const pause = backoffMs(retry, failures, clock.random())
          const isLast = failures >= retry.attemptsMax || clock.now() + pause >= deadline
          const mayAgain = error.retryable || error.outcome === 'unknown'
          if (!mayAgain || isLast || session.lease.isOver) throw doubt ?? error
          await this.#pause(pause, options.signal)
        }
      }
    } finally {
      session.end(sequence)
    }
  }

  /** Ends early if the call is aborted or the client is closed. The next attempt then says so and sends nothing. */
  async #pause(ms: number, given: AbortSignal | undefined): Promise<void> {
    const { signal, unlink } = linkSignals(given, this.closing)
    await sleep(this.settings.clock, ms, signal).catch(() => undefined)
    unlink()
  }
}
