import type { Readable } from 'node:stream'
import { Queue } from '@kvorum/model'

/** The clock is started only after so many inputs, so that light load costs nothing. */
const UNTIMED_INPUTS = 32
const ROUND_MS = 25
/** Some inputs do most of their work later, where the clock does not see it. */
const LATE_INPUTS_MAX = 256

/**
 * Keeps the rounds of the event loop short. Node reads every socket that is ready before it does anything else. With thousands of
 * clients that takes seconds, in which a leader sends no heartbeat.
 */
export class Pacer {
  readonly #clock: () => number
  readonly #isHeld: () => boolean
  readonly #late = new Queue<() => void>()
  #inputs = 0
  /** When this round has had enough; null while the clock is not running. */
  #endsAt: number | null = null

  /** While `isHeld`, all inputs wait. */
  constructor(clock: () => number, isHeld: () => boolean = () => false) {
    this.#isHeld = isHeld
    this.#clock = clock
  }

  /** Whether an input may be handled now. If not, it has to go to `later`. */
  admits(): boolean {
    if (this.#isHeld()) return false
    if (this.#endsAt !== null) return this.#late.length === 0 && this.#clock() < this.#endsAt
    if (++this.#inputs === UNTIMED_INPUTS) this.#startClock()
    return true
  }

  get waiting(): number {
    return this.#late.length
  }

  later(handle: () => void): void {
    this.#late.push(handle)
    if (this.#endsAt === null) this.#startClock()
  }

  #startClock(): void {
    this.#inputs = 0
    this.#endsAt = this.#clock() + ROUND_MS
    setImmediate(this.#catchUp)
  }

  readonly #catchUp = (): void => {
    if (this.#isHeld()) return this.#startClock()
    const until = this.#clock() + ROUND_MS
    for (let left = LATE_INPUTS_MAX; left > 0 && this.#late.length > 0 && this.#clock() < until; left--)
      this.#late.shift()!()
    if (this.#late.length > 0) this.#startClock()
    else this.#endsAt = null
  }
}

/** Hands over what the socket brings, in order, as the pacer allows. */
export function readPaced(socket: Readable, pacer: Pacer, receive: (chunk: Buffer) => void): void {
  const late: Buffer[] = []
  const catchUp = (): void => {
    socket.resume()
    for (const chunk of late.splice(0)) receive(chunk)
  }
  socket.on('data', (chunk: Buffer) => {
    if (late.length === 0 && pacer.admits()) return receive(chunk)
    socket.pause()
    if (late.push(chunk) === 1) pacer.later(catchUp)
  })
}
