import { EventEmitter } from 'node:events'
import type { Clock } from './clock.js'
import { closedError, KvorumError } from './error.js'
import type { KeepAlive } from './keepAlive.js'
import type { Renewal } from './renewer.js'

export interface LeaseEvents {
  /**
   * Emitted once if the lease has expired, was revoked by another call, or could not be renewed for a full TTL and so
   * may have expired. Not emitted after `release`, `revoke` or closing the client.
   */
  lost: [error: KvorumError]
}

/**
 * A lease that is kept alive in the background until it is revoked, lost, or the client is closed. A client renews up to
 * 10,000 leases. Renewals that pile up in a busy program go to kvorum in one call. etcd lacks that call, so such a
 * program needs longer TTLs there.
 */
export class Lease extends EventEmitter<LeaseEvents> {
  readonly id: bigint
  /** The granted time to live in seconds. The server may grant more than was requested. */
  readonly ttl: number
  readonly #keepAlive: KeepAlive
  readonly #renewal: Renewal
  readonly #revoke: (id: bigint) => Promise<void>
  readonly #lost = new AbortController()
  #isReleased = false

  /** @internal */
  constructor(
    id: bigint,
    ttl: number,
    grantedAt: number,
    keepAlive: KeepAlive,
    revoke: (id: bigint) => Promise<void>,
  ) {
    super()
    this.id = id
    this.ttl = ttl
    this.#keepAlive = keepAlive
    this.#revoke = revoke
    this.#renewal = {
      id,
      ttlMs: ttl * 1_000,
      heardAt: grantedAt,
      lost: error => this.#markLost(error),
      closed: () => this.abortSignal(closedError()),
    }
    keepAlive.add(this.#renewal)
  }

  /**
   * Aborted with ERR_KV_LEASE_LOST when the lease is lost, and with ERR_KV_CLOSED when the client is closed. Use it for
   * work that must not outlive the lease. Not aborted by or after `release` or `revoke`.
   */
  get signal(): AbortSignal {
    return this.#lost.signal
  }

  /** @internal */
  get clock(): Clock {
    return this.#keepAlive.clock
  }

  /** It is no longer renewed, because it was released or revoked. @internal */
  get isReleased(): boolean {
    return this.#isReleased
  }

  /** Stops the work that depends on the lease, without reporting the lease as lost. @internal */
  abortSignal(reason: KvorumError): void {
    this.#lost.abort(reason)
  }

  #markLost(error: KvorumError): void {
    this.#lost.abort(error)
    this.emit('lost', error)
  }

  /** Stops renewing the lease without revoking it. When its TTL runs out, it expires and its keys are deleted. */
  release(): void {
    this.#isReleased = true
    this.#keepAlive.remove(this.#renewal)
  }

  /** Deletes the lease and every key attached to it. Also succeeds if the lease no longer exists. */
  async revoke(): Promise<void> {
    this.release()
    try {
      await this.#revoke(this.id)
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_LEASE_NOT_FOUND') throw error
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke()
  }
}
