import { compare, op, type Keyspace } from 'kvorum'

export interface RateLimiterOptions {
  /** The counters are stored under `<name>/`. Default: 'rates'. */
  readonly name?: string
  /** Maximum number of requests per client in each window. */
  readonly limit: number
  /** The length of a window in whole seconds, at least 2. A window starts with its first request. */
  readonly windowSeconds: number
}

export interface Verdict {
  readonly allowed: boolean
  /** Number of requests left in this window. */
  readonly remaining: number
  /** Seconds to wait before retrying a denied request; 0 if the request was allowed. */
  readonly retryAfterSeconds: number
}

/** Maximum number of over-limit clients to cache. Evicted clients are checked against the servers again. */
const REFUSED_MAX = 10_000

/**
 * A fixed-window rate limiter shared by all processes: `(await limiter.take(request.ip)).allowed`.
 *
 * Each counter is the version of a key, so concurrent requests never conflict. Its window is the key's lease, so only
 * the servers' clocks matter. A client that is over the limit is denied locally, without calling the servers, until the
 * window ends. Up to twice the limit can get through around the boundary between two windows.
 */
export class RateLimiter {
  readonly #db: Keyspace
  readonly #limit: number
  readonly #windowSeconds: number
  /** When each over-limit client's window ends, according to `db.clock`. */
  readonly #refused = new Map<string, number>()

  constructor(db: Keyspace, options: RateLimiterOptions) {
    const { limit, windowSeconds, name = 'rates' } = options
    if (!Number.isInteger(limit) || limit < 1)
      throw new RangeError(`limit must be a positive integer, not ${limit}`)
    if (!Number.isInteger(windowSeconds) || windowSeconds < 2)
      throw new RangeError(`windowSeconds must be an integer of at least 2, not ${windowSeconds}`)
    this.#db = db.namespace(`${name}/`)
    this.#limit = limit
    this.#windowSeconds = windowSeconds
  }

  /**
   * Counts one request. Rejects if the cluster is unreachable; the caller decides whether to let the request through.
   */
  async take(client: string): Promise<Verdict> {
    const known = this.#secondsRefused(client)
    if (known > 0) return refusal(known)
    const { count, lease } = (await this.#countOn(client)) ?? (await this.#begin(client))
    if (count <= this.#limit) return { allowed: true, remaining: this.#limit - count, retryAfterSeconds: 0 }
    const { remaining } = await this.#db.leaseTimes(lease)
    // The servers round the remaining time down, and report -1 if the lease has just expired.
    const seconds = Math.max(1, remaining + 1)
    this.#refuse(client, seconds)
    return refusal(seconds)
  }

  /** Increments the counter. Returns null if the client has no open window. */
  async #countOn(client: string): Promise<{ readonly count: number; readonly lease: bigint } | null> {
    const key = `/${client}`
    const { succeeded, results } = await this.#db
      .txn()
      .if(compare.exists(key))
      .do(op.put(key, '', { keepLease: true }), op.get(key))
      .commit()
    const found = results[1]
    const entry = succeeded && found?.kind === 'range' ? found.entries[0] : undefined
    return entry === undefined ? null : { count: entry.version, lease: entry.lease }
  }

  async #begin(client: string): Promise<{ readonly count: number; readonly lease: bigint }> {
    const key = `/${client}`
    const lease = await this.#db.lease(this.#windowSeconds)
    // Do not renew the lease: the window ends when it expires.
    lease.release()
    const { succeeded } = await this.#db
      .txn()
      .if(compare.missing(key))
      .do(op.put(key, '', { lease }))
      .commit()
    if (succeeded) return { count: 1, lease: lease.id }
    // A concurrent request opened the window first.
    await lease.revoke()
    return (await this.#countOn(client)) ?? this.#begin(client)
  }

  #secondsRefused(client: string): number {
    const until = this.#refused.get(client)
    const left = until === undefined ? 0 : until - this.#db.clock.now()
    if (left <= 0) this.#refused.delete(client)
    return Math.max(0, Math.ceil(left / 1_000))
  }

  #refuse(client: string, seconds: number): void {
    const [oldest] = this.#refused.keys()
    if (this.#refused.size >= REFUSED_MAX && oldest !== undefined) this.#refused.delete(oldest)
    this.#refused.set(client, this.#db.clock.now() + seconds * 1_000)
  }
}

const refusal = (retryAfterSeconds: number): Verdict => ({ allowed: false, remaining: 0, retryAfterSeconds })
