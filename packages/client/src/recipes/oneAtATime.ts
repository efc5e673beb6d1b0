import { unlessAborted } from '../linkedSignal.js'

/** Runs pieces of work in the order in which they come. If one fails, all that wait start at once. */
export class OneAtATime {
  /** The first is running. */
  readonly #line = new Set<() => void>()

  /** Including the one that is running. */
  get size(): number {
    return this.#line.size
  }

  /** The signal ends only the wait for its turn. */
  async run<Value>(work: () => Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
    if (signal?.aborted === true) throw signal.reason
    let start!: () => void
    const turn = new Promise<void>(resolve => (start = resolve))
    this.#line.add(start)
    try {
      if (this.#line.size > 1) await unlessAborted(turn, signal)
      return await work()
    } catch (error) {
      // The others would probably fail too, and each would wait for all timeouts before its own.
      if (!signal?.aborted) for (const other of this.#line) other()
      throw error
    } finally {
      this.#line.delete(start)
      const [first] = this.#line
      first?.()
    }
  }
}
