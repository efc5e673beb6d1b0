import { sleep } from '../clock.js'
import type { KvorumError } from '../error.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { leaseFor } from './place.js'
import { revoke } from './revoke.js'

/** One holder's need for the lease. Ending it twice does no harm. */
export interface LeaseUse {
  readonly lease: Promise<Lease>
  readonly end: () => void
}

/** Shorter, and a worker with pauses between its jobs would ask for a new lease each time. */
const IDLE_MS = 3_000

/**
 * One lease for many holders. It is granted when the first one needs it, and left to expire once nobody has needed it for a
 * while: a program may never close the object that it belongs to.
 */
export class SharedLease {
  readonly #db: Keyspace
  readonly #ttl: number
  /** Each with the signal of its lease; null until it has one. */
  readonly #uses = new Map<LeaseUse, AbortSignal | null>()
  #lease: Promise<Lease> | null = null
  /** No new use gets them, and they have not ended yet. */
  readonly #retired = new Set<Lease>()
  #wasUsed = false

  constructor(db: Keyspace, ttl: number) {
    this.#db = db
    this.#ttl = ttl
  }

  use(): LeaseUse {
    const use: LeaseUse = { lease: this.#current(), end: () => void this.#uses.delete(use) }
    this.#uses.set(use, null)
    use.lease.then(({ signal }) => this.#uses.has(use) && this.#uses.set(use, signal), use.end)
    this.#wasUsed = true
    return use
  }

  /** It ends with its last use. For a lease that a late write may still attach a key to. */
  retire(lease: Lease): void {
    if (!lease.signal.aborted) this.#retired.add(lease)
  }

  /** Aborts the lease's signal with `reason`, and revokes it. The next use gets a new lease. */
  async close(reason: KvorumError): Promise<void> {
    const held = this.#lease
    this.#lease = null
    const lease = await held?.catch(() => null)
    const all = [...new Set([lease, ...this.#retired])].filter(each => each != null)
    for (const each of all) each.abortSignal(reason)
    await Promise.all(all.map(each => revoke(each)))
  }

  async #current(): Promise<Lease> {
    const held = this.#lease
    const known = await held?.catch(() => null)
    if (known?.signal.aborted === false && !this.#retired.has(known)) return known
    // Whoever asked at the same time may have a new one already.
    if (this.#lease === held) {
      this.#lease = leaseFor(this.#db, this.#ttl)
      // Its holders hear of a failed grant or a lost lease themselves.
      this.#releaseWhenIdle(this.#lease).catch(() => undefined)
    }
    return this.#lease ?? this.#current()
  }

  async #releaseWhenIdle(granted: Promise<Lease>): Promise<void> {
    const lease = await granted
    try {
      do {
        // A holder that has lost its lease may never say that it is done.
        for (const [use, signal] of this.#uses) if (signal?.aborted === true) use.end()
        if (!this.#retired.has(lease)) this.#wasUsed = this.#uses.size > 0
        await sleep(this.#db.clock, IDLE_MS, lease.signal)
      } while (this.#retired.has(lease) ? [...this.#uses.values()].includes(lease.signal) : this.#wasUsed)
    } finally {
      this.#retired.delete(lease)
    }
    if (this.#lease === granted) this.#lease = null
    lease.release()
  }
}
