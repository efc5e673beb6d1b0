import { LIMITS } from '@kvorum/model'
import { TIMER_MAX_MS, type Clock } from './clock.js'
import { KvorumError } from './error.js'
import type { PendingCall } from './pendingCalls.js'

/**
 * Limits the bytes of large requests that are out to one server. It could not take more anyway, and a write that runs out of time
 * while it waits here is known not to have been applied.
 */
export class SendWindow {
  readonly #clock: Clock
  /** In order of arrival. */
  readonly #waiting = new Set<() => void>()
  #bytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `send` when there is room: at once, if there is some now. */
  async run<Value>(
    bytes: number,
    call: PendingCall,
    waitMs: number,
    send: () => Promise<Value>,
  ): Promise<Value> {
    if (this.#bytes < LIMITS.uploadsBytesMax) this.#bytes += bytes
    else await this.#wait(bytes, call, waitMs)
    let counted = bytes
    const release = (): void => {
      this.#release(counted)
      counted = 0
    }
    // Writes to a shard without a leader must not hold up those to other shards for long.
    const stopTimer = this.#clock.timer(LIMITS.slowUploadMs, release)
    try {
      return await send()
    } finally {
      stopTimer()
      release()
    }
  }

  #wait(bytes: number, call: PendingCall, waitMs: number): Promise<void> {
    if (call.aborted !== null) return Promise.reject(call.aborted.reason as Error)
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiting.delete(enter)
        stopTimer()
        call.cancel = null
      }
      const enter = (): void => {
        leave()
        this.#bytes += bytes
        resolve()
      }
      const giveUp = (): void => {
        leave()
        reject(new KvorumError('ERR_KV_DEADLINE_EXCEEDED', NOT_SENT, { retryable: true }))
      }
      const stopTimer = this.#clock.timer(Math.min(waitMs, TIMER_MAX_MS), giveUp)
      call.cancel = giveUp
      this.#waiting.add(enter)
    })
  }

  #release(bytes: number): void {
    this.#bytes -= bytes
    for (const enter of this.#waiting) {
      if (this.#bytes >= LIMITS.uploadsBytesMax) return
      enter()
    }
  }
}

const NOT_SENT =
  'Deadline exceeded while waiting behind other large requests; send fewer at a time or raise timeoutMs'
