import type { LeaseId } from '@kvorum/model'
import type { Connection } from '../connection.js'
import type { Io } from '../io.js'
import { headerOf, leasesOf } from './cluster.js'
import { isTemporary } from './failures.js'
import { doneMarker, isMarker } from './markers.js'
import type { Pair, Side } from './side.js'
import { forAll, within } from './waiting.js'

const LIST_MS = 500
const ROUND_MS = 200
/** After this, a renewal is left to the next round and another member. */
const RENEW_MS = 1000

/** Returns the TTL in seconds; 0 if the lease is gone. */
async function renew(cluster: Connection, id: LeaseId): Promise<number> {
  for await (const { TTL } of cluster.keepAlive(id)) return TTL
  return 0
}

/**
 * Keeps all leases of the destination alive: one that expired there would use up a revision. It has its own connection, so
 * that it works while the source is down, and while another process is writing.
 */
export class LeaseKeeper {
  /** It has seen that the switch-over is complete. */
  isSwitched = false
  readonly #io: Io
  readonly #claim: LeaseId
  #due = new Map<LeaseId, number>()
  #isStopped = false

  constructor(io: Io, claim: LeaseId) {
    this.#io = io
    this.#claim = claim
  }

  async during<Value>(destination: Side, work: () => Promise<Value>): Promise<Value> {
    void this.#repeat(ROUND_MS, () => destination.withAny(connection => this.#keep(connection)))
    return work().finally(() => (this.#isStopped = true))
  }

  async #keep(destination: Connection): Promise<void> {
    const done = doneMarker(await headerOf(destination))
    await Promise.all([
      this.#repeat(LIST_MS, () => this.#list(destination, done)),
      this.#repeat(ROUND_MS, () => this.#renewDue(destination)),
    ])
  }

  async #list(destination: Connection, done: LeaseId): Promise<void> {
    const leases = await leasesOf(destination)
    this.isSwitched ||= leases.includes(done)
    const kept = leases.filter(id => id === this.#claim || !isMarker(id))
    this.#due = new Map(kept.map(id => [id, this.#due.get(id) ?? 0]))
  }

  /** A lease that is due again goes before those that were never renewed, of which there may be very many at first. */
  async #renewDue(destination: Connection): Promise<void> {
    const now = this.#io.now()
    const due = [...this.#due].filter(([, at]) => at <= now).sort(([, a], [, b]) => b - a)
    await forAll(due, async ([id, at]) => {
      if (at === 0 && id !== this.#claim && this.#io.now() > now + RENEW_MS) return
      const seconds = await within(RENEW_MS, renew(destination, id)).catch(() => null)
      if (seconds !== null) this.#due.set(id, now + (seconds * 1000) / 4)
    })
  }

  /** Failures are not reported here: the follower talks to the same cluster, and reports them. */
  async #repeat(pauseMs: number, step: () => Promise<void>): Promise<void> {
    while (!this.#isStopped && !this.isSwitched) {
      await step().catch(() => undefined)
      await this.#io.pause(pauseMs)
    }
  }
}

/**
 * A fenced etcd still renews leases, so a client that has not moved yet believes that it holds its lock. This keeps that true
 * in the destination. Returns false once the source renews nothing any more.
 */
export async function forwardRenewals({ source, destination }: Pair): Promise<boolean> {
  let isAnyAlive = false
  await forAll(await leasesOf(source), async ID => {
    if (isMarker(ID)) return
    const { TTL } = await source.call('etcdserverpb.Lease/LeaseTimeToLive', { ID })
    if (TTL <= 0) return
    isAnyAlive = true
    await within(RENEW_MS, renew(destination, ID)).catch((error: unknown) => {
      if (!isTemporary(error)) throw error
    })
  })
  return isAnyAlive
}
