import { closeSync, openSync, readSync } from 'node:fs'

const ZERO = '0'.charCodeAt(0)

/**
 * Microseconds of CPU time that this thread has used. Linux keeps them per thread, to a millisecond or so, in a
 * file that takes two microseconds to read. Null elsewhere: what a process is told of itself includes its helpers
 * that collect garbage and compact tables.
 */
export class ThreadClock {
  readonly #file: number | null = openStatistics()
  readonly #buffer = Buffer.alloc(64)

  now(): number | null {
    if (this.#file === null) return null
    const length = readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0)
    let nanoseconds = 0
    for (let at = 0; at < length && this.#buffer[at]! >= ZERO; at++)
      nanoseconds = nanoseconds * 10 + this.#buffer[at]! - ZERO
    return nanoseconds / 1_000
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file)
  }
}

function openStatistics(): number | null {
  try {
    return openSync('/proc/thread-self/schedstat', 'r')
  } catch {
    return null
  }
}
