import { copyPart, EMPTY, type StoreRow } from '@kvorum/model'

/** What `subarray` calls, in a third of its time. */
const BufferView = Reflect.get(Buffer, Symbol.species) as new (
  memory: ArrayBufferLike,
  start: number,
  length: number,
) => Buffer

/** Sorted rows in one buffer, all keys before all values. As objects, they would take twice the memory and slow every collection. */
export class PackedRows {
  readonly count: number
  readonly #bytes: Buffer
  /** Where each key starts, then each value, then the end. */
  readonly #starts: Uint32Array

  constructor(rows: readonly StoreRow[]) {
    this.count = rows.length
    const starts = 2 * rows.length + 1
    const bytes = rows.reduce((sum, row) => sum + row.key.length + row.value.length, 0)
    const buffer = new ArrayBuffer(starts * Uint32Array.BYTES_PER_ELEMENT + bytes)
    this.#starts = new Uint32Array(buffer, 0, starts)
    this.#bytes = new BufferView(buffer, this.#starts.byteLength, bytes)
    let piece = 0
    for (const { key } of rows) this.#set(piece++, key)
    for (const { value } of rows) this.#set(piece++, value)
  }

  get memoryBytes(): number {
    return this.#bytes.length + this.#starts.byteLength
  }

  /** How many keys are below this one, which is a key string. */
  countBelow(key: string): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#isBelow(middle, key)) low = middle + 1
      else high = middle
    }
    return low
  }

  bytesOf(row: number, withValue: boolean): number {
    return this.#lengthOf(row) + (withValue ? this.#lengthOf(this.count + row) : 0)
  }

  /** Copies of the rows from `first` up to `end`. */
  copy(first: number, end: number, withValues: boolean): StoreRow[] {
    const keyOf = this.#copyPieces(first, end)
    const valueOf = withValues ? this.#copyPieces(this.count + first, this.count + end) : null
    const rows: StoreRow[] = []
    for (let row = first; row < end; row++)
      rows.push({ key: keyOf(row), value: valueOf?.(this.count + row) ?? EMPTY })
    return rows
  }

  /** Returns a function that gives each one, in order. Neighbours are copied together. */
  #copyPieces(first: number, end: number): (piece: number) => Buffer {
    const starts = this.#starts
    let copied = first
    let memory: ArrayBufferLike
    let shift = 0
    return piece => {
      const start = starts[piece]!
      if (piece === copied) {
        do copied++
        while (copied < end && starts[copied + 1]! - start < SHARED_BYTES_MAX)
        const copy = copyPart(this.#bytes, start, starts[copied]!)
        memory = copy.buffer
        shift = copy.byteOffset - start
      }
      return new BufferView(memory, shift + start, this.#lengthOf(piece))
    }
  }

  /** In order: each piece starts where the one before it ends. */
  #set(piece: number, bytes: Uint8Array): void {
    const start = this.#starts[piece]!
    this.#bytes.set(bytes, start)
    this.#starts[piece + 1] = start + bytes.length
  }

  #lengthOf(piece: number): number {
    return this.#starts[piece + 1]! - this.#starts[piece]!
  }

  #isBelow(row: number, key: string): boolean {
    const start = this.#starts[row]!
    const length = this.#lengthOf(row)
    for (let at = 0; at < length && at < key.length; at++) {
      const order = this.#bytes[start + at]! - key.charCodeAt(at)
      if (order !== 0) return order < 0
    }
    return length < key.length
  }
}

/** Whoever keeps one value keeps alive all that were copied with it. */
const SHARED_BYTES_MAX = 4 * 1024
