import { type StoreWrite, toKeyString } from '@kvorum/model'
import { type Keys, sortByKey } from './keyOrder.js'
import { DELETED, growBlock, holdsAt } from './rowBytes.js'
import { TABLES } from './rowKeys.js'
import { type SortedRun, sortRun, withRun } from './sortedRuns.js'

/**
 * Rows in the order in which they were written, newer ones in front of older ones of the same key. Thousands are written a
 * second and each lives for a moment only, so none has an object of its own: their bytes lie one behind the other in
 * blocks, and a few numbers say where.
 */
export class Layer implements Keys {
  /** Rows written so far, overwritten ones included. What a layer had at some moment are the rows below its size then. */
  size = 0
  block: Buffer = NO_BLOCK
  free = 0
  readonly #blocks: Buffer[] = []
  #fields = new Uint32Array(FIELDS * ROWS_MIN)
  /** By hash: the newest row, counted from 1; 0: none. */
  #heads = new Uint32Array(ROWS_MIN)
  /** 1: there is a newer row of the same key. */
  #old = new Uint8Array(ROWS_MIN)
  #runs: readonly SortedRun[] = []
  #sortedRows = 0

  /** Copies the row and returns where it lies in `block`. `value` null: it is deleted. */
  put(key: Uint8Array, value: Uint8Array | null, hash: number): number {
    this.reserve(key.length + (value?.length ?? 0))
    const { block, free } = this
    block.set(key, free)
    if (value !== null) block.set(value, free + key.length)
    this.add(key.length, value === null ? DELETED : value.length, hash)
    return free
  }

  /** For rows that are written in place: from `free` on there is room in `block`. Nobody sees them before `add`. */
  reserve(bytes: number): void {
    if (this.free + bytes <= this.block.length) return
    this.block = growBlock(this.block.length, bytes)
    this.#blocks.push(this.block)
    this.free = 0
  }

  /** The newest row, among the first `size`, of the key that lies in `bytes`; -1: none. */
  find(bytes: Uint8Array, start: number, end: number, hash: number, size: number): number {
    const fields = this.#fields
    for (let row = this.#heads[hash & (this.#heads.length - 1)]! - 1; row >= 0;) {
      const at = row * FIELDS
      if (
        row < size &&
        fields[at + HASH] === hash &&
        fields[at + KEY_BYTES] === end - start &&
        holdsAt(this.#blocks[fields[at + BLOCK]!]!, fields[at + START]!, bytes, start, end)
      )
        return row
      row = fields[at + NEXT]! - 1
    }
    return -1
  }

  /** A view that stays as it is; null: the row is deleted. */
  valueAt(row: number): Buffer | null {
    const at = row * FIELDS
    const valueBytes = this.#fields[at + VALUE_BYTES]!
    if (valueBytes === DELETED) return null
    const start = this.#fields[at + START]! + this.#fields[at + KEY_BYTES]!
    return this.#blocks[this.#fields[at + BLOCK]!]!.subarray(start, start + valueBytes)
  }

  keyAt(row: number): Buffer {
    const at = row * FIELDS
    const start = this.#fields[at + START]!
    return this.#blocks[this.#fields[at + BLOCK]!]!.subarray(start, start + this.#fields[at + KEY_BYTES]!)
  }

  bytesOf(row: number): Buffer {
    return this.#blocks[this.#fields[row * FIELDS + BLOCK]!]!
  }

  startOf(row: number): number {
    return this.#fields[row * FIELDS + START]!
  }

  endOf(row: number): number {
    return this.#fields[row * FIELDS + START]! + this.#fields[row * FIELDS + KEY_BYTES]!
  }

  /** What a store has to write to have all of it. Made when it is asked for: thousands at once would live for long. */
  *[Symbol.iterator](): Generator<StoreWrite> {
    const { size } = this
    const firsts = this.#currentRows()
    for (let row = 0; row < (firsts[0] ?? size); row++) if (this.#old[row] === 0) yield this.#write(row)
    // Current versions by their keys, and with each what was written with it: the rows of its older version are neighbours, too.
    sortByKey(this, firsts)
    for (const first of firsts)
      for (let row = first; row < size && (row === first || !this.#isCurrent(row)); row++)
        if (this.#old[row] === 0) yield this.#write(row)
  }

  #write = (row: number): StoreWrite => ({ key: this.keyAt(row), value: this.valueAt(row) })

  #isCurrent = (row: number): boolean => this.bytesOf(row)[this.startOf(row)] === TABLES.current

  #currentRows(): Uint32Array {
    const rows = new Uint32Array(this.size)
    let count = 0
    for (let row = 0; row < this.size; row++) if (this.#isCurrent(row)) rows[count++] = row
    return rows.subarray(0, count)
  }

  /** All rows in the order of their keys, for scans. What was written since the last scan is sorted when the next one comes. */
  sorted(): readonly SortedRun[] {
    if (this.#sortedRows < this.size) {
      this.#runs = withRun(
        this.#runs,
        sortRun(this.#sortedRows, this.size, row => toKeyString(this.keyAt(row))),
      )
      this.#sortedRows = this.size
    }
    return this.#runs
  }

  /** The row that was written at `free`: a key with this hash, and its value behind it. */
  add(keyBytes: number, valueBytes: number, hash: number): void {
    const { block, free } = this
    const before = this.find(block, free, free + keyBytes, hash, this.size)
    if (before >= 0) this.#old[before] = 1
    if (this.size === this.#heads.length) this.#grow()
    const at = this.size * FIELDS
    const fields = this.#fields
    const bucket = hash & (this.#heads.length - 1)
    fields[at + BLOCK] = this.#blocks.length - 1
    fields[at + START] = free
    fields[at + KEY_BYTES] = keyBytes
    fields[at + VALUE_BYTES] = valueBytes
    fields[at + HASH] = hash
    fields[at + NEXT] = this.#heads[bucket]!
    this.#heads[bucket] = ++this.size
    this.free += keyBytes + (valueBytes === DELETED ? 0 : valueBytes)
  }

  #grow(): void {
    const fields = new Uint32Array(this.#fields.length * 2)
    fields.set(this.#fields)
    const heads = new Uint32Array(this.#heads.length * 2)
    for (let row = 0; row < this.size; row++) {
      const bucket = fields[row * FIELDS + HASH]! & (heads.length - 1)
      fields[row * FIELDS + NEXT] = heads[bucket]!
      heads[bucket] = row + 1
    }
    const old = new Uint8Array(heads.length)
    old.set(this.#old)
    this.#fields = fields
    this.#heads = heads
    this.#old = old
  }
}

/** A power of two, as the buckets are found by a mask. */
const ROWS_MIN = 32
const NO_BLOCK = Buffer.alloc(0)

/** The numbers of a row. */
const FIELDS = 6
const BLOCK = 0
const START = 1
const KEY_BYTES = 2
const VALUE_BYTES = 3
const HASH = 4
/** The row before it in the same bucket, counted from 1. */
const NEXT = 5

/** What a layer had at some moment: later writes do not show. */
export interface LayerView {
  readonly layer: Layer
  readonly size: number
}
