import { performance } from 'node:perf_hooks'
import { rangesOverlap } from '@kvorum/model'
import type { Requirement } from '@kvorum/placement'
import type { RateLimit } from '../config/rateFlags.js'

/** What is left of a limit: it fills up by itself, to what a second allows. */
interface Bucket {
  readonly limit: RateLimit
  left: number
  at: number
}

/** Counts calls against --rate-limits. */
export class Rates {
  readonly #buckets: readonly Bucket[]
  readonly #now: () => number

  constructor(limits: readonly RateLimit[], now = () => performance.now()) {
    this.#now = now
    this.#buckets = limits.map(limit => ({ limit, left: limit.perSecond, at: now() }))
  }

  /** Whether a call with these keys may be made now. A refused one counts against no limit. */
  take(user: string | null, requirement: Requirement): boolean {
    if (requirement.kind !== 'keys') return true
    const now = this.#now()
    const counted = this.#buckets.filter(({ limit }) => isAbout(limit, user, requirement))
    for (const bucket of counted) refill(bucket, now)
    if (counted.some(({ left }) => left < 1)) return false
    for (const bucket of counted) bucket.left--
    return true
  }
}

function refill(bucket: Bucket, now: number): void {
  const { perSecond } = bucket.limit
  bucket.left = Math.min(perSecond, bucket.left + ((now - bucket.at) / 1000) * perSecond)
  bucket.at = now
}

const isAbout = (
  limit: RateLimit,
  user: string | null,
  { reads, writes }: Extract<Requirement, { kind: 'keys' }>,
): boolean =>
  limit.keys === null
    ? limit.user === user
    : [...reads, ...writes].some(range => rangesOverlap(limit.keys!, range))
