import { closeSync, openSync, read, readSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Millis } from '@kvorum/model'
import { BlockIndex } from './blockIndex.js'
import { findInBlock, type Found } from './blockSearch.js'
import { KeyFilter } from './keyFilter.js'
import type { ListedTable } from './manifest.js'
import {
  blocksIn,
  partsOf,
  TRAILER_BYTES,
  verifyBlock,
  verifyIndexes,
  type KeyString,
  type TableBytes,
} from './tableFormat.js'
import { damageTo } from './tables.js'
import { beginBlock, UNPACKED_BYTES_MAX } from './unpacker.js'

/**
 * What was written or verified this recently is not verified again. It is still in the memory of the operating system, where
 * LevelDB reads it, and what happens on the disk meanwhile does not reach it.
 */
const TRUST_MS = 10_000

/** Keys from one to another, both included. */
export interface Span {
  readonly from: KeyString
  readonly to: KeyString
  /** How many blocks on either side are read as well: an iterator looks at one key more than it returns. */
  readonly margin: 0 | 1
}

/** A data block that has to be verified. */
export interface Due {
  readonly table: OpenTable
  readonly block: number
}

const scratch = Buffer.allocUnsafeSlow(256 * 1024)
/** Nobody looks at what is read ahead, so all reads share this. */
const discarded = Buffer.allocUnsafeSlow(UNPACKED_BYTES_MAX + TRAILER_BYTES)
const readInPool = promisify(read)
const NO_BLOCKS = new BlockIndex([])
/** The block that is being unpacked. Keys that are asked for together often lie together. */
const loaded = { index: NO_BLOCKS, number: 0 }

/** One table, and when its parts were verified. It can still be read after LevelDB has removed it. */
export class OpenTable implements TableBytes {
  readonly size: number
  readonly first: KeyString
  readonly last: KeyString
  readonly #name: string
  readonly #writtenAt: Millis
  #file: number | null
  #holders = 1
  #indexesVerifiedAt: Millis = -Infinity
  /** Both are empty until the index is first needed. */
  #index = NO_BLOCKS
  #verifiedAt = new Float64Array(0)
  #filter: KeyFilter | 'unread' | 'none' = 'unread'

  constructor(location: string, { name, size, first, last }: ListedTable, writtenAt: Millis) {
    this.size = size
    this.first = first
    this.last = last
    this.#name = name
    this.#writtenAt = writtenAt
    this.#file = openSync(join(location, name), 'r')
  }

  /** Adds its blocks for these keys to `due`, unless they are trusted. Throws EngineError if an index is damaged. */
  findDue({ from, to, margin }: Span, now: Millis, due: Due[]): void {
    if (now - this.#writtenAt < TRUST_MS) return
    if (now - this.#indexesVerifiedAt >= TRUST_MS) this.#verifyIndexes(now)
    const index = this.#index
    const first = index.firstWith(from)
    const last = Math.min(Math.max(first, index.lastWith(to)) + margin, index.count - 1)
    for (let block = Math.max(0, first - margin); block <= last; block++)
      if (now - this.#verifiedAt[block]! >= TRUST_MS) due.push({ table: this, block })
  }

  /** Throws EngineError. A table is closed only after all of it has been verified, or with its store. */
  verify(block: number, now: Millis): void {
    if (this.#file === null || now - this.#verifiedAt[block]! < TRUST_MS) return
    try {
      verifyBlock(this, this.#index.block(block))
    } catch (error) {
      throw damageTo(this.#name, error)
    }
    this.#verifiedAt[block] = now
  }

  /** Verifies all that it reads, and throws EngineError. Undefined: the key's block is too large. */
  find(key: Uint8Array, text: KeyString, hash: number): Found | undefined {
    try {
      const number = this.blockWith(text, hash)
      if (number === null) return 'absent'
      const index = this.#index
      const block = index.block(number)
      if (block.length > UNPACKED_BYTES_MAX) return undefined
      if (loaded.index !== index || loaded.number !== number) {
        loaded.index = beginBlock(verifyBlock(this, block)) ? index : NO_BLOCKS
        loaded.number = number
      }
      return loaded.index === index ? findInBlock(key) : undefined
    } catch (error) {
      throw damageTo(this.#name, error)
    }
  }

  /** The number of the block that may hold the key; null: none does. Throws if an index is damaged. */
  blockWith(text: KeyString, hash: number): number | null {
    if (this.#filter === 'unread') this.#filter = this.#readIndexes()
    const number = this.#index.firstWith(text)
    return this.#filter === 'none' || this.#filter.mayHave(this.#index.block(number).start, hash)
      ? number
      : null
  }

  /** Brings the block into the page cache. The table has to be held meanwhile. */
  async readAhead(number: number): Promise<void> {
    const { start, length } = this.#index.block(number)
    if (length <= UNPACKED_BYTES_MAX)
      await readInPool(this.#file!, discarded, 0, length + TRAILER_BYTES, start)
  }

  read(start: number, length: number): Buffer {
    const bytes = length <= scratch.length ? scratch : Buffer.allocUnsafeSlow(length)
    return bytes.subarray(0, readSync(this.#file!, bytes, 0, length, start))
  }

  /** It stays open until `close` has been called once more. */
  hold(): void {
    this.#holders++
  }

  close(): void {
    if (--this.#holders > 0) return
    if (this.#file !== null) closeSync(this.#file)
    this.#file = null
  }

  #readIndexes(): KeyFilter | 'none' {
    const { filters, index } = partsOf(this)
    this.#keepIndex(verifyBlock(this, index))
    // Filters are never packed.
    return filters.length === 1 ? new KeyFilter(verifyBlock(this, filters[0]!).subarray(0, -1)) : 'none'
  }

  #keepIndex(index: Buffer): void {
    if (this.#index !== NO_BLOCKS) return
    this.#index = new BlockIndex(blocksIn(index))
    this.#verifiedAt = new Float64Array(this.#index.count).fill(-Infinity)
  }

  #verifyIndexes(now: Millis): void {
    try {
      this.#keepIndex(verifyIndexes(this))
    } catch (error) {
      throw damageTo(this.#name, error)
    }
    this.#indexesVerifiedAt = now
  }
}

/** Of items for which `holds` is first false and then true. Their number if it is never true. */
export function firstWhere<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
