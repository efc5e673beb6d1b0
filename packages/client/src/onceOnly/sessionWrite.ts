import { isJudged, type ErrorCode } from '@kvorum/model'
import { ERRORS, type Init, type pb } from '@kvorum/protocol'
import { backoffMs } from '../backoff.js'
import type { CarriedOptions, Channel } from '../channel.js'
import { codeOf } from '../classify.js'
import { sleep } from '../clock.js'
import { inDoubt, KvorumError } from '../error.js'
import { linkSignals } from '../linkedSignal.js'
import type { Method } from '../method.js'
import { retryOf } from '../options.js'
import type { Place } from './writeSessions.js'

/** Refusals that the servers keep as the answer to a write, so that they hold for all its sendings. */
const JUDGED: ReadonlySet<string> = new Set((Object.keys(ERRORS) as ErrorCode[]).filter(isJudged).map(codeOf))

/**
 * The client never acknowledges a write that it is still sending. If the servers say so, another client has the same session
 * id, as can happen after a restore.
 */
const SESSION_GONE: ReadonlySet<string> = new Set([codeOf('sessionNotFound'), codeOf('sequenceAcknowledged')])

export interface Write<Request, Response> {
  readonly method: Method<Request, Response>
  readonly request: Init<Request>
  readonly options: CarriedOptions
  readonly deadline: number
}

/**
 * Sends a write again until it is answered, as reads are, because the servers carry it out once:
 *
 *     write --> lost --> again --> lost --> again --> the first answer
 */
export class SessionWrite<Request, Response> {
  readonly #channel: Channel
  readonly #write: Write<Request, Response>
  readonly #place: Place
  /** The error of an attempt that may have been applied. */
  #doubt: KvorumError | null = null
  #failures = 0

  constructor(channel: Channel, write: Write<Request, Response>, place: Place) {
    this.#channel = channel
    this.#write = write
    this.#place = place
  }

  /** Gives its place back in the end, whatever comes of it. */
  async send(now: number): Promise<Response> {
    const { session, sequence } = this.#place
    try {
      for (let at = now; ; at = this.#channel.settings.clock.now()) {
        try {
          const answer = await this.#attempt(at)
          session.answeredBy((answer as Pick<pb.PutResponse, 'header'>).header)
          return answer
        } catch (error) {
          await this.#pause(this.#pauseAfter(error))
        }
      }
    } finally {
      session.end(sequence)
    }
  }

  #attempt(now: number): Promise<Response> {
    const { method, request, options, deadline } = this.#write
    const { session, sequence } = this.#place
    session.lease.renewInTime(now)
    const own = {
      timeoutMs: Math.min(Math.max(deadline - now, 1), this.#channel.settings.attemptTimeoutMs),
      session: session.tag(sequence),
      mayBeReplay: this.#doubt !== null,
    }
    const hasMore = options.signal !== undefined || options.retry !== undefined
    return this.#channel.unary(method, request, 'write', hasMore ? Object.assign({}, options, own) : own)
  }

  /** How long to wait before the next attempt. Throws what the caller gets if there is none. */
  #pauseAfter(error: unknown): number {
    const { settings, closing } = this.#channel
    const { options, deadline } = this.#write
    const { lease } = this.#place.session
    const isGivenUp = options.signal?.aborted === true || closing.aborted
    if (isGivenUp) throw this.#doubt === null ? error : inDoubt(error)
    if (!(error instanceof KvorumError) || JUDGED.has(error.code)) throw error
    // Servers send a write on to each other more than once: nobody can tell whether it was carried out before.
    if (SESSION_GONE.has(error.code)) lease.gone()
    // A shard that is full of saved responses takes no acknowledgements either. Only the end of a session frees it.
    if (error.code === 'ERR_KV_TOO_MANY_REQUESTS') lease.letExpire()
    if (error.outcome === 'unknown') this.#doubt ??= error
    const retry = retryOf(settings.retry, options.retry)
    const pause = backoffMs(retry, ++this.#failures, settings.clock.random())
    const isLast = this.#failures >= retry.attemptsMax || settings.clock.now() + pause >= deadline
    const mayAgain = error.retryable || error.outcome === 'unknown'
    if (!mayAgain || isLast || lease.isOver) throw this.#doubt ?? error
    return pause
  }

  /** Ends early if the call is aborted or the client is closed. The next attempt then says so and sends nothing. */
  async #pause(ms: number): Promise<void> {
    const { signal, unlink } = linkSignals(this.#write.options.signal, this.#channel.closing)
    await sleep(this.#channel.settings.clock, ms, signal).catch(() => undefined)
    unlink()
  }
}
