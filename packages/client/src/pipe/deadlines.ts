import { TIMER_MAX_MS } from '../clock.js'

/** One timer for the deadlines of many calls, which costs less than a timer for each. Times are those of `performance.now()`. */
export class Deadlines {
  readonly #expire: (now: number) => number
  #timer: NodeJS.Timeout | undefined
  #earliest = Infinity

  /** `expire` ends the calls that are late, and returns the earliest deadline of the others. */
  constructor(expire: (now: number) => number) {
    this.#expire = expire
  }

  add(deadline: number): void {
    if (deadline >= this.#earliest) return
    clearTimeout(this.#timer)
    this.#earliest = deadline
    const ms = Math.min(Math.ceil(deadline - performance.now()), TIMER_MAX_MS)
    this.#timer = setTimeout(() => this.#ring(), Math.max(ms, 1))
  }

  #ring(): void {
    this.#earliest = Infinity
    this.add(this.#expire(performance.now()))
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#earliest = -Infinity
  }
}
