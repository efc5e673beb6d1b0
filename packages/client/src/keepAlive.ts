import type { Clock } from './clock.js'
import { closedError, KvorumError } from './error.js'
import { Renewer, type Renewal } from './renewer.js'
import type { Transport } from './transport.js'

/** Leases of one client; each costs a timer and a message in a third of its time. */
const LEASES_MAX = 10_000
/** When every stream has this many, another is opened. */
const STREAM_LEASES = 64
/** Proxies often allow only 100 streams on a connection. */
const STREAMS_MAX = 32

/**
 * Renews all leases of a client. The gRPC library sends only one message per stream in a round of the event loop, so over a single
 * stream a busy program could not renew many leases in time.
 */
export class KeepAlive {
  readonly #transport: Transport
  readonly #renewers: Renewer[] = []
  #isClosed = false

  constructor(transport: Transport) {
    this.#transport = transport
  }

  get clock(): Clock {
    return this.#transport.settings.clock
  }

  add(renewal: Renewal): void {
    // The servers grant an id again only after its lease has ended.
    for (const renewer of this.#renewers) renewer.ended(renewal.id)
    if (this.#isClosed) throw closedError()
    if (this.#renewers.reduce((sum, { size }) => sum + size, 0) >= LEASES_MAX)
      throw new KvorumError('ERR_KV_TOO_MANY_LEASES', `a client can keep at most ${LEASES_MAX} leases alive`)
    this.#withRoom().add(renewal)
  }

  /** Leaves a later lease with the same id alone. */
  remove(renewal: Renewal): void {
    for (const renewer of this.#renewers) renewer.remove(renewal)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#renewers.map(renewer => renewer.close()))
  }

  #withRoom(): Renewer {
    const all = this.#renewers
    const first = all.find(({ size }) => size < STREAM_LEASES)
    if (first !== undefined) return first
    if (all.length < STREAMS_MAX) all.push(new Renewer(this.#transport))
    return all.reduce((least, other) => (other.size < least.size ? other : least))
  }
}
