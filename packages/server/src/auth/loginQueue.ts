import { setImmediate as nextRound } from 'node:timers/promises'
import { LIMITS, Queue, refuse, type Result } from '@kvorum/model'

/** What a waiting login holds besides its name and password. */
const LOGIN_BYTES = 1_024
/** Logins that need no hash finish at once. After this many, other requests get their turn. */
const ROUND_LOGINS = 32

/** Runs a few logins at a time. Addresses take turns, so that one with many attempts does not hold up the others. */
export class LoginQueue {
  readonly #now: () => number
  /** By address, in the order of their turns. */
  readonly #lines = new Map<string, Queue<() => void>>()
  #running = 0
  #finished = 0
  #waiting = 0
  #waitingBytes = 0

  /** `now`: milliseconds of a clock that does not jump. */
  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Refuses without running `login` if the queue is full, or its turn comes too late. `bytes`: of its name and password. */
  async run<Value>(host: string, bytes: number, login: () => Promise<Result<Value>>): Promise<Result<Value>> {
    // An address that has filled the queue does not keep the others out.
    const bytesMax = LIMITS.waitingLoginsBytesMax * (this.#lines.has(host) ? 1 : 2)
    if (this.#waitingBytes >= bytesMax) return refuse('tooManyRequests')
    const deadline = this.#now() + LIMITS.loginWaitMs
    if (this.#running < LIMITS.passwordHashesMax) this.#running++
    else await this.#wait(host, LOGIN_BYTES + bytes)
    try {
      return this.#now() > deadline ? refuse('tooManyRequests') : await login()
    } finally {
      if (++this.#finished % ROUND_LOGINS === 0 && this.#waiting > 0) await nextRound()
      this.#startNext()
    }
  }

  async #wait(host: string, bytes: number): Promise<void> {
    const line = this.#lines.get(host) ?? new Queue()
    this.#lines.set(host, line)
    this.#waiting++
    this.#waitingBytes += bytes
    await new Promise<void>(start => line.push(start))
    this.#waiting--
    this.#waitingBytes -= bytes
  }

  #startNext(): void {
    const [first] = this.#lines
    if (first === undefined) {
      this.#running--
      return
    }
    const [host, line] = first
    line.shift()!()
    this.#lines.delete(host)
    if (line.length > 0) this.#lines.set(host, line)
  }
}
