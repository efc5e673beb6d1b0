import { LIMITS, type ErrorCode } from '@kvorum/model'

/** The queue of an overloaded member is as long as what it answers in this time. */
const WINDOW_MS = 200
/** Without a failure, before the overload is over. */
const CALM_MS = 1_000

const FOR_LACK_OF_TIME: ReadonlySet<ErrorCode> = new Set(['tooManyRequests', 'timeout', 'canceled'])

type Clock = Pick<typeof performance, 'now'>

/**
 * A long queue is good for a burst. When it stays long it only makes every answer late, until all the work is for clients that
 * have given up. So a member that is overloaded keeps its queue short, and refuses the rest before it costs anything.
 */
export class Overload {
  /** How many requests may be in progress; Infinity while there is no overload. */
  #limit = Infinity
  #answered = 0
  #windowEnds = 0
  #failedAt = -Infinity

  get isOn(): boolean {
    return this.#limit !== Infinity
  }

  /** `pending`: requests in progress, with this one. */
  admits(pending: number, clock: Clock = performance): boolean {
    if (pending <= this.#limit) return true
    const now = clock.now()
    if (now - this.#failedAt > CALM_MS) {
      this.#limit = Infinity
      return true
    }
    this.#failedAt = now
    return false
  }

  failed(code: ErrorCode, now: number): void {
    if (FOR_LACK_OF_TIME.has(code)) this.#failedAt = now
  }

  /**
   * Whether an overload begins. That takes both late answers and failures: clients that are content to wait lose nothing, and
   * failures alone may mean that there is no leader.
   */
  succeeded(tookMs: number, pending: number, now: number): boolean {
    if (!this.isOn) {
      if (tookMs < LIMITS.overloadDelayMs || pending < LIMITS.overloadPendingMin) return false
      if (now - this.#failedAt > CALM_MS) return false
      this.#beginWindow(0, now)
      return true
    }
    this.#answered++
    if (now >= this.#windowEnds) this.#beginWindow(this.#answered, now)
    return false
  }

  #beginWindow(answeredBefore: number, now: number): void {
    this.#limit = Math.max(LIMITS.overloadPendingMin, answeredBefore)
    this.#answered = 0
    this.#windowEnds = now + WINDOW_MS
  }
}
