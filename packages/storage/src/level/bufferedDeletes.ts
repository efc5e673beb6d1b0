import { compareBytes, unpooledCopy } from '@kvorum/model'

const SAMPLE_EVERY = 256

/** Estimates where LevelDB's write buffer has deleted rows, from a sample of their keys. */
export class BufferedDeletes {
  #log = 0
  #count = 0
  #sample: Uint8Array[] = []
  #ofBatch: Uint8Array[] = []

  /** A key that the next batch deletes. */
  add(key: Uint8Array): void {
    if (++this.#count % SAMPLE_EVERY === 0) this.#ofBatch.push(unpooledCopy(key))
  }

  /** That batch is in the log with this number. A new log means a new buffer. */
  written(log: number): void {
    if (log !== this.#log) this.#sample = []
    for (const key of this.#ofBatch) this.#sample.push(key)
    this.#ofBatch = []
    this.#log = log
  }

  countBetween(from: Uint8Array, to: Uint8Array): number {
    const isBetween = (key: Uint8Array): boolean => compareBytes(from, key) <= 0 && compareBytes(key, to) <= 0
    return SAMPLE_EVERY * this.#sample.filter(isBetween).length
  }
}
