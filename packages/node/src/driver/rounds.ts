import { performance } from 'node:perf_hooks'

/**
 * When the next round of turns begins. Usually the event loop first reads all sockets, so that one turn takes all they bring.
 * An input that wakes a sleeping loop is most likely alone, and need not wait for that.
 */
export class Rounds {
  readonly #round: () => void
  readonly #idleMs: () => number
  #planned: NodeJS.Immediate | 'atOnce' | null = null
  #lastIdleMs = 0

  /** `idleMs`: how long the event loop has slept so far. */
  constructor(round: () => void, idleMs: () => number = () => performance.nodeTiming.idleTime) {
    this.#round = round
    this.#idleMs = idleMs
  }

  get isPlanned(): boolean {
    return this.#planned !== null
  }

  afterSockets(): void {
    this.#planned ??= setImmediate(this.#begin)
  }

  /** Right after the current callback, but only once for each sleep of the loop: a busy one still gathers its inputs. */
  soon(): void {
    if (this.#planned !== null) return
    const idleMs = this.#idleMs()
    if (idleMs === this.#lastIdleMs) return this.afterSockets()
    this.#lastIdleMs = idleMs
    this.#planned = 'atOnce'
    process.nextTick(this.#begin)
  }

  cancel(): void {
    if (this.#planned !== null && this.#planned !== 'atOnce') clearImmediate(this.#planned)
    this.#planned = null
  }

  readonly #begin = (): void => {
    if (this.#planned === null) return
    this.#planned = null
    this.#round()
  }
}
