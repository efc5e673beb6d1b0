import { KvorumClient, KvorumError, type ConnectOptions } from '@kvorum/client'
import { DEADLINE_MS, pause } from '../../process/until.js'

/** Longer than most faults, so a member that was paused finds requests that it must not answer from its old state. */
export const CALL_MS = 8_000
/** Some forty loops share the machine with the members. */
export const PACE_MS = 80
const BACK_OFF_MAX_MS = 500

/** Like a client of etcd, it does not repeat writes, so the checkers see the outcome that the member reported. */
export const plainOptions = (endpoint: string): ConnectOptions => ({
  endpoints: endpoint,
  timeoutMs: CALL_MS,
  exactlyOnce: false,
})

/** For `catch`: calls may fail during a fault, but any other error is a bug. */
export function failedCall(error: unknown): null {
  if (error instanceof KvorumError) return null
  throw error
}

export type Step = (db: KvorumClient, endpoint: string) => Promise<void>

/** Loops that each talk to one member only, so a member in trouble keeps getting requests. */
export class Workers {
  /** For the reads at the end. */
  readonly reader: KvorumClient
  readonly #clients: ReadonlyMap<string, KvorumClient>
  readonly #loops: Promise<void>[] = []
  #stopping = false

  constructor(endpoints: readonly string[]) {
    this.reader = new KvorumClient({ endpoints, timeoutMs: DEADLINE_MS })
    this.#clients = new Map(endpoints.map(endpoint => [endpoint, new KvorumClient(plainOptions(endpoint))]))
  }

  get stopping(): boolean {
    return this.#stopping
  }

  /** Starts one loop for each member. */
  repeat(step: Step): void {
    for (const [endpoint, db] of this.#clients) this.#loops.push(this.#loop(() => step(db, endpoint)))
  }

  async #loop(step: () => Promise<void>): Promise<void> {
    while (!this.#stopping) {
      const started = performance.now()
      await step().catch(failedCall)
      // Slow answers lower the load, so a small machine is not overloaded on top of the fault.
      await pause(PACE_MS + Math.min(performance.now() - started, BACK_OFF_MAX_MS))
    }
  }

  async stop(): Promise<void> {
    this.#stopping = true
    await Promise.all(this.#loops)
  }

  async close(): Promise<void> {
    await Promise.all([this.stop(), ...[this.reader, ...this.#clients.values()].map(db => db.close())])
  }
}
