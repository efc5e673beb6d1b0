import type { StoreWrite } from '@kvorum/model'

/** More than LevelDB adds to a row in memory: two lengths, its number, a node of the skip list, padding. */
const ROW_OVERHEAD_BYTES = 48
/** It takes memory in blocks, and may leave a quarter of each unused. */
const WASTE_FACTOR = 4 / 3
const BLOCK_BYTES = 4_096

/**
 * Follows LevelDB's write buffer. A write that finds the buffer full begins a new one, with a new log, and the old one becomes a
 * table. LevelDB does not say how full it is, so this is an estimate that is never too low.
 */
export class WriteBuffer {
  readonly #bytesMax: number
  #log = 0
  #bytes = 0
  #batchBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get mayBeFull(): boolean {
    return this.#bytes * WASTE_FACTOR + 2 * BLOCK_BYTES > this.#bytesMax
  }

  /** A row of the next batch. */
  add({ key, value }: StoreWrite): void {
    this.#batchBytes += key.length + (value?.length ?? 0) + ROW_OVERHEAD_BYTES
  }

  /** That batch is in the log with this number. */
  written(log: number): void {
    this.#bytes = (log === this.#log ? this.#bytes : 0) + this.#batchBytes
    this.#batchBytes = 0
    this.#log = log
  }
}
