import { assert, type StoreWrite } from '@kvorum/model'
import { compareRows, type Keys, sortByKey } from './keyOrder.js'
import { DELETED, growBlock, holdsAt } from './rowBytes.js'
import { TABLES } from './rowKeys.js'
import { type SortedRun, SortedRuns } from './sortedRuns.js'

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
  /** The memory of each block. Asking a Buffer for it takes longer than making a view. */
  readonly #memories: ArrayBufferLike[] = []
  #fields = new Uint32Array(FIELDS * ROWS_MIN)
  /** By hash: the newest row, counted from 1; 0: none. */
  #heads = new Uint32Array(ROWS_MIN)
  /** 1: there is a newer row of the same key. */
  #old = new Uint8Array(ROWS_MIN)
  /** Most layers never see a scan. */
  #runs: SortedRuns | null = null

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
    assert(this.block.byteOffset === 0, () => 'a block shares its memory')
    this.#blocks.push(this.block)
    this.#memories.push(this.block.buffer)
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
  [Symbol.iterator](): Iterator<StoreWrite> {
    const rows = this.#storeOrder()
    let at = 0
    return {
      next: () =>
        at < rows.length
          ? { value: this.#write(rows[at++]!), done: false }
          : { value: undefined, done: true },
    }
  }

  #write(row: number): StoreWrite {
    const fields = this.#fields
    const at = row * FIELDS
    const memory = this.#memories[fields[at + BLOCK]!]!
    const start = fields[at + START]!
    const keyBytes = fields[at + KEY_BYTES]!
    const valueBytes = fields[at + VALUE_BYTES]!
    return {
      key: new Uint8Array(memory, start, keyBytes),
      value: valueBytes === DELETED ? null : new Uint8Array(memory, start + keyBytes, valueBytes),
    }
  }

  /** The newest row of each key, table by table. The history is written in the order of its keys, so only versions are sorted. */
  #storeOrder(): Uint32Array {
    const rows = new Uint32Array(this.size)
    let count = 0
    const take = (isWanted: (table: number) => boolean): Uint32Array => {
      const from = count
      for (let row = 0; row < this.size; row++)
        if (this.#old[row] === 0 && isWanted(this.#fields[row * FIELDS + TABLE]!)) rows[count++] = row
      return rows.subarray(from, count)
    }
    sortByKey(this, take(isCurrent))
    sortByKey(this, take(isPast))
    take(isOther)
    return rows.subarray(0, count)
  }

  /** For a scan: at least the rows from `gte` up to `lt`, in the order of their keys. */
  sorted(gte: Uint8Array, lt: Uint8Array): readonly SortedRun[] {
    this.#runs ??= new SortedRuns(this)
    return this.#runs.covering(this.size, gte, lt)
  }

  haveSameKey(a: number, b: number): boolean {
    const fields = this.#fields
    return fields[a * FIELDS + HASH] === fields[b * FIELDS + HASH] && compareRows(this, a, this, b) === 0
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
    fields[at + TABLE] = block[free]!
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

const isCurrent = (table: number): boolean => table === TABLES.current
const isPast = (table: number): boolean => table === TABLES.past
const isOther = (table: number): boolean => !isCurrent(table) && !isPast(table)

/** A power of two, as the buckets are found by a mask. */
const ROWS_MIN = 32
const NO_BLOCK = Buffer.alloc(0)

/** The numbers of a row. */
const FIELDS = 7
const BLOCK = 0
const START = 1
const KEY_BYTES = 2
const VALUE_BYTES = 3
const HASH = 4
/** The row before it in the same bucket, counted from 1. */
const NEXT = 5
/** The first byte of its key. */
const TABLE = 6

/** What a layer had at some moment: later writes do not show. */
export interface LayerView {
  readonly layer: Layer
  readonly size: number
}
