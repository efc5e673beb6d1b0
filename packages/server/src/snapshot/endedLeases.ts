import { NO_LEASE, toKeyString, type KeyValue, type LeaseId } from '@kvorum/model'
import type { Lease } from '@kvorum/machine'

/** For a lease that keys still have, but that had ended when the leases were saved: its client has this long to renew it. */
export const LOST_LEASE_SECONDS = 3600

/**
 * With several shards, keys are read at one revision, and leases a little later. This finds the leases that ended in between:
 * restored without them, their keys would never expire.
 */
export class EndedLeases {
  readonly #living: ReadonlyMap<LeaseId, Lease>
  /** Keys whose last version so far has a lease that has ended. */
  readonly #byKey = new Map<string, LeaseId>()

  constructor(living: ReadonlyMap<LeaseId, Lease>) {
    this.#living = living
  }

  /** Takes versions and deletions in the order in which they were written. */
  note({ key, lease }: KeyValue): void {
    if (lease !== NO_LEASE && !this.#living.has(lease)) this.#byKey.set(toKeyString(key), lease)
    else if (this.#byKey.size > 0) this.#byKey.delete(toKeyString(key))
  }

  stillInUse(): Lease[] {
    return [...new Set(this.#byKey.values())].map(id => ({ id, ttl: LOST_LEASE_SECONDS }))
  }
}
