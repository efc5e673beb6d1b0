import type { Target } from '../endpoint.js'

/** More are spread, so that the servers work on some while the program reads the answers to others. */
const CALLS_MAX = 128

/**
 * Reads that begin in one turn of the event loop go to the same server. They share a message, and the server confirms them all with one
 * question to the others. If each went to the next server, every group of answers would come back as three smaller ones.
 */
export class Convoy {
  #target: Target | null = null
  #room = 0

  /** Null: there is none, or it is full. */
  join(): Target | null {
    if (this.#room === 0) return null
    this.#room--
    return this.#target
  }

  /** A call has been given this server. */
  begin(target: Target): void {
    if (this.#target === null) process.nextTick(this.#leave)
    this.#target = target
    this.#room = CALLS_MAX - 1
  }

  readonly #leave = (): void => {
    this.#target = null
    this.#room = 0
  }
}
