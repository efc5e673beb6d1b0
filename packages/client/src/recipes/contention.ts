import { sleep } from '../clock.js'
import type { Keyspace } from '../keyspace.js'
import { linkSignals } from '../linkedSignal.js'

const PAUSE_MIN_MS = 2
const PAUSE_MAX_MS = 2_000

/**
 * Pauses for a worker that has lost the race for a job. Only a few can win each time, so if all tried again at once, their
 * failures would keep the cluster busy. A pause is random, and at most as long as the worker has been trying. That fits any
 * number of rivals and any distance to the servers. It favours newcomers, so it does not suit work in which all must succeed.
 */
export class Contention {
  readonly #db: Keyspace
  #since: number
  #hasLost = false

  constructor(db: Keyspace) {
    this.#db = db
    this.#since = db.clock.now()
  }

  /** The first pause is short: one loss says nothing about a crowd. */
  async pause(given: AbortSignal | undefined): Promise<void> {
    const { clock, closing } = this.#db
    const triedMs = this.#hasLost ? clock.now() - this.#since : 0
    const longestMs = Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS + triedMs)
    this.#hasLost = true
    const { signal, unlink } = linkSignals(closing, given)
    await sleep(clock, longestMs * clock.random(), signal).finally(unlink)
  }

  async whileIdle(wait: Promise<unknown>): Promise<void> {
    const begun = this.#db.clock.now()
    await wait
    this.wasIdleSince(begun)
  }

  /** Time with nothing to compete for shortens later pauses. */
  wasIdleSince(begun: number): void {
    const triedMs = Math.min(PAUSE_MAX_MS, begun - this.#since)
    const now = this.#db.clock.now()
    this.#since = now - Math.max(0, triedMs - (now - begun))
  }
}
