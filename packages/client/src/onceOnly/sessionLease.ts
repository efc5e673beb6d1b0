import type { pb } from '@kvorum/protocol'
import type { Channel } from '../channel.js'
import { METHODS } from '../method.js'

/**
 * The lease under a session. It is renewed only when there are writes: an idle client sends nothing, and its process can end.
 */
export class SessionLease {
  readonly #channel: Channel
  readonly #id: bigint
  readonly #ttlMs: number
  /** When the request was sent that was last answered. */
  #heardAt: number
  #isAsking = false
  #isGone = false
  #isRenewed = true

  constructor(channel: Channel, id: bigint, ttlSeconds: number, grantedAt: number) {
    this.#channel = channel
    this.#id = id
    this.#ttlMs = ttlSeconds * 1_000
    this.#heardAt = grantedAt
  }

  get isOver(): boolean {
    return this.#isGone || this.#channel.settings.clock.now() - this.#heardAt >= this.#ttlMs
  }

  /** There is time enough to send a new write more than once. */
  isFresh(now: number): boolean {
    return !this.#isGone && now - this.#heardAt < this.#ttlMs / 2
  }

  /** Called with each sending of a write. */
  renewInTime(now: number): void {
    const isDue = now - this.#heardAt >= this.#ttlMs / 3
    if (isDue && this.#isRenewed && !this.#isAsking && !this.isOver) void this.#renew()
  }

  /** It serves new writes for as long as it is fresh. */
  letExpire(): void {
    this.#isRenewed = false
  }

  /** A server says so. */
  gone(): void {
    this.#isGone = true
  }

  async #renew(): Promise<void> {
    const { clock, attemptTimeoutMs, logger } = this.#channel.settings
    this.#isAsking = true
    const askedAt = clock.now()
    let cancelTimer = (): void => undefined
    try {
      const { stream } = await this.#channel.stream(METHODS.leaseKeepAlive)
      cancelTimer = clock.timer(attemptTimeoutMs, () => stream.cancel())
      stream.write({ ID: this.#id })
      for await (const { TTL } of stream as AsyncIterable<pb.LeaseKeepAliveResponse>) {
        if (TTL > 0) this.#heardAt = askedAt
        else this.#isGone = true
        break
      }
      stream.cancel()
    } catch (error) {
      // The next write asks again.
      logger.debug({ error }, 'session not renewed')
    } finally {
      cancelTimer()
      this.#isAsking = false
    }
  }
}
