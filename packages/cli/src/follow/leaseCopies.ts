import type { LeaseId } from '@kvorum/model'
import { unless } from './failures.js'
import { grant, isClaim, isMarker, revoke } from './markers.js'
import type { Pair } from './side.js'
import { forAll } from './waiting.js'

/** For a lease that has already ended at the source, but is still needed to repeat its puts. */
const ENDED_SECONDS = 60

/** Grants and revokes leases in the destination, without using a revision. Must not run while a write is under way. */
export class LeaseCopies {
  readonly #pair: Pair
  #present = new Set<LeaseId>()

  constructor(pair: Pair) {
    this.#pair = pair
  }

  /** Notes which leases the destination has now. */
  found(ids: readonly LeaseId[]): void {
    this.#present = new Set(ids.filter(id => !isClaim(id)))
  }

  /** Grants those that are missing, with the TTL that they have at the source. */
  async provide(ids: readonly LeaseId[]): Promise<void> {
    const { source, destination } = this.#pair
    const missing = new Set(ids.filter(id => id !== 0n && !isMarker(id) && !this.#present.has(id)))
    await forAll([...missing], async ID => {
      // A fenced kvorum does not answer, but all its leases were copied before that.
      const original = await unless(
        source.call('etcdserverpb.Lease/LeaseTimeToLive', { ID }),
        'ERR_KV_LEASE_NOT_FOUND',
        'ERR_KV_CORRUPT',
      )
      await grant(destination, ID, original?.grantedTTL || ENDED_SECONDS)
      this.#present.add(ID)
    })
  }

  /** Makes the leases those of the source. One that still has keys stays until the revision that deletes them. */
  async match(ids: readonly LeaseId[]): Promise<void> {
    await this.provide(ids)
    const { destination } = this.#pair
    const alive = new Set(ids.filter(id => !isMarker(id)))
    const ended = [...this.#present].filter(id => !alive.has(id))
    await forAll(ended, async ID => {
      const { keys } = await destination.call('etcdserverpb.Lease/LeaseTimeToLive', { ID, keys: true })
      if (keys.length > 0) return
      await revoke(destination, ID)
      this.#present.delete(ID)
    })
  }
}
