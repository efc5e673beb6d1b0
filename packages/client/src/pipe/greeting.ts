// Not the global ones, which a program's tests may replace with fake timers.
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'

/** About what the process spends on a call that goes by itself. Waiting for longer than that would gain nothing. */
const WAIT_MS_PER_CALL = 0.5
const WAIT_MS_MAX = 250

/** For all streams of the process: the calls that give up first would keep it too busy to open the other streams. */
let callsWaiting = 0

/**
 * The wait for the first message of a new stream, which says that the server takes calls there. A program may start hundreds of calls
 * at once, and without the wait none of them would get to use the stream.
 */
export class Greeting {
  readonly #over: Promise<void>
  #resume!: () => void
  #isOver = false
  #calls = 0
  #waitMs = WAIT_MS_MAX
  #timer: NodeJS.Timeout | undefined

  constructor() {
    this.#over = new Promise(resume => (this.#resume = resume))
    // By then the calls that started together have been counted.
    setImmediate(() => {
      this.#waitMs = Math.min(this.#waitMs, callsWaiting * WAIT_MS_PER_CALL)
      // Timers run before sockets are read, and a busy program may not have looked at the socket yet.
      if (!this.#isOver) this.#timer = setTimeout(() => setImmediate(this.end), this.#waitMs)
    })
  }

  get isAwaited(): boolean {
    return !this.#isOver
  }

  /** No call waits for more than half of the time that it has left. Null: it should go now. */
  wait(leftMs: number): Promise<void> | null {
    if (this.#isOver || (this.#timer !== undefined && leftMs / 2 < this.#waitMs)) return null
    this.#waitMs = Math.min(this.#waitMs, leftMs / 2)
    this.#calls++
    callsWaiting++
    return this.#over
  }

  /** The stream is open, was refused, or takes too long. */
  readonly end = (): void => {
    this.#isOver = true
    callsWaiting -= this.#calls
    this.#calls = 0
    clearTimeout(this.#timer)
    this.#resume()
  }
}
