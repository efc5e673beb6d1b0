import { KvorumError, type Keyspace, type Lease } from 'kvorum'
import { repeated } from './repeated.js'

interface Shared {
  readonly lease: Promise<Lease>
  /** The time on the client's clock after which the lease would expire too early for a new key. */
  readonly usableUntil: number
}

/** The servers round shorter TTLs up to this. */
const SECONDS_MIN = 2

/**
 * Keys that expire automatically. Each lease costs the cluster a write and some memory, so keys with the same TTL that
 * are written at about the same time share one. A key may expire late, by up to 1% of its TTL plus two seconds, but
 * never early.
 */
export class Expiry {
  readonly #db: Keyspace
  /** Keyed by TTL in seconds. */
  readonly #shared = new Map<number, Shared>()

  constructor(db: Keyspace) {
    this.#db = db
  }

  /** Calls `write` with a lease that lasts at least `ms` milliseconds. `write` should attach its keys to that lease. */
  async write<Result>(ms: number, write: (lease: Lease) => Promise<Result>): Promise<Result> {
    try {
      return await write(await this.#lease(ms))
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_LEASE_NOT_FOUND') throw error
      // The lease has already expired, so this process or its clock must have been paused. Retry with a new one.
      this.#shared.clear()
      return await write(await this.#lease(ms))
    }
  }

  async #lease(ms: number): Promise<Lease> {
    const now = this.#db.clock.now()
    const slack = Math.max(1, Math.ceil(ms / 100_000))
    const seconds = Math.max(SECONDS_MIN, Math.ceil(ms / 1_000) + slack)
    const known = this.#shared.get(seconds)
    if (known !== undefined && now < known.usableUntil) return known.lease
    for (const [each, { usableUntil }] of this.#shared) if (usableUntil <= now) this.#shared.delete(each)
    const shared = { lease: this.#grant(seconds), usableUntil: now + slack * 1_000 }
    this.#shared.set(seconds, shared)
    shared.lease.catch(() => {
      if (this.#shared.get(seconds) === shared) this.#shared.delete(seconds)
    })
    return shared.lease
  }

  async #grant(seconds: number): Promise<Lease> {
    // Safe to retry: a lease whose response was lost simply expires.
    const lease = await repeated(() => this.#db.lease(seconds))
    lease.release()
    return lease
  }
}
