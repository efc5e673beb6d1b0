import { backoffMs, type RetryPolicy } from './backoff.js'
import type { CarriedOptions } from './channel.js'
import type { CallKind } from './classify.js'
import { sleep, TIMER_MAX_MS } from './clock.js'
import { KvorumError } from './error.js'
import type { Headers } from './headers.js'
import { retryOf, timeoutOf, type Settings } from './options.js'

/** How much time one call has left, and whether it may be tried again. */
export class Attempts {
  /** A call gets another token after that only if users or roles have changed again, and after a pause. */
  hasRenewedToken = false
  readonly #settings: Settings
  readonly #retry: RetryPolicy
  readonly #deadline: number
  readonly #isPatient: boolean
  #failures = 0
  /** Failures that do not use up an attempt: during many changes of users or roles, one token after another is outdated. */
  #outdatedTokens = 0
  #timeouts = 0

  constructor(settings: Settings, options: CarriedOptions) {
    this.#isPatient = options.isPatient === true
    this.#settings = settings
    this.#retry = retryOf(settings.retry, options.retry)
    this.#deadline = settings.clock.now() + timeoutOf(settings, options)
  }

  leftMs(): number {
    return Math.max(this.#deadline - this.#settings.clock.now(), 1)
  }

  /**
   * For the next attempt. A read leaves time for another one. One timeout suggests a server that hangs; more suggest a
   * read that needs longer, so each further one doubles the time.
   */
  timeoutMs(kind: CallKind): number {
    if (kind !== 'read' || this.#isPatient) return this.leftMs()
    return Math.min(this.leftMs(), this.#settings.attemptTimeoutMs * 2 ** Math.max(this.#timeouts - 1, 0))
  }

  /** Waits for the token as long as the call has time. The request for it goes on, for other calls. */
  untilToken(asked: Promise<Headers>): Promise<Headers> {
    return new Promise((resolve, reject) => {
      const ms = Math.min(this.leftMs(), TIMER_MAX_MS)
      const cancel = this.#settings.clock.timer(ms, () => reject(noTokenInTime()))
      void asked.then(resolve, reject).finally(cancel)
    })
  }

  /** Resolves when it is time for the next attempt. Rejects with `error` if there is none. */
  async pauseOrThrow(error: unknown, closing: AbortSignal): Promise<void> {
    if (!(error instanceof KvorumError) || !error.retryable) throw error
    const { clock, logger } = this.#settings
    const failures = ++this.#failures
    if (error.code === 'ERR_KV_DEADLINE_EXCEEDED') this.#timeouts++
    const isAboutToken = error.cause instanceof TokenRefused
    const isAtOnce = (isAboutToken && !this.hasRenewedToken) || error.cause instanceof AskedLearner
    const pause = isAtOnce ? 0 : backoffMs(this.#retry, failures, clock.random())
    if (isAboutToken && this.hasRenewedToken) this.#outdatedTokens++
    const isLast = failures - this.#outdatedTokens >= this.#retry.attemptsMax
    if (isLast || clock.now() + pause >= this.#deadline) throw error
    this.hasRenewedToken ||= isAboutToken
    logger.debug({ code: error.code, failures, pause }, 'call failed, trying again')
    if (pause > 0) await sleep(clock, pause, closing)
  }
}

const noTokenInTime = (): KvorumError =>
  new KvorumError('ERR_KV_DEADLINE_EXCEEDED', 'Deadline exceeded while waiting for an authentication token', {
    retryable: true,
  })

/** A failure after which the next attempt need not wait. */
export const atOnce = ({ code, message, grpcStatus }: KvorumError, cause: Error): KvorumError =>
  new KvorumError(code, message, { grpcStatus, retryable: true, cause })

/** Marks an error that only a stale token caused. */
export class TokenRefused extends Error {}

/** Marks an error from a server that was not known to be a learner: others may answer. */
export class AskedLearner extends Error {}
