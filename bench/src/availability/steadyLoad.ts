import { connect, type KvorumClient } from '@kvorum/client'

/** One request of the load, on the clock of `performance.now()`. */
export interface Sent {
  readonly at: number
  readonly tookMs: number
  readonly ok: boolean
}

const KEYS = 100
const VALUE = 'x'.repeat(256)
/** Whoever waits longer has given up. */
const TIMEOUT_MS = 10_000

/** Puts and linearizable reads in turn, so many a second whether they are answered or not, by the client that programs use. */
export class SteadyLoad {
  readonly sent: Sent[] = []
  readonly #client: KvorumClient
  readonly #timer: NodeJS.Timeout
  readonly #begun = performance.now()
  #count = 0

  private constructor(client: KvorumClient, perSecond: number) {
    this.#client = client
    // Several are due at a time where the timer is late.
    this.#timer = setInterval(() => {
      const due = ((performance.now() - this.#begun) / 1_000) * perSecond
      while (this.#count < due) void this.#send(this.#count++)
    }, 1)
  }

  static async start(endpoints: readonly string[], perSecond: number): Promise<SteadyLoad> {
    return new SteadyLoad(await connect({ endpoints, timeoutMs: TIMEOUT_MS }), perSecond)
  }

  async #send(number: number): Promise<void> {
    const at = performance.now()
    const key = `load/${number % KEYS}`
    const asked = number % 2 === 0 ? this.#client.put(key, VALUE) : this.#client.get(key)
    const ok = await asked.then(
      () => true,
      () => false,
    )
    this.sent.push({ at, tookMs: performance.now() - at, ok })
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    await this.#client.close()
  }
}
