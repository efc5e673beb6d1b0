import type { StoreScan } from '@kvorum/model'

/**
 * The rows of an encrypted store lie in pages, each with a stretch of the keys. Below, each page is a few parts: what it
 * was when it was last written as a whole, and what was written to it since.
 */
export interface Page {
  readonly number: number
  /** The page has the keys from here (as a key string) to the first of the next one. That of the first page is ''. */
  readonly first: string
  /** Null until the page is read or written for the first time since the store was opened. */
  written: WrittenPage | null
}

export interface WrittenPage {
  readonly parts: number
  /** Bytes of the first part, and of the later ones. */
  readonly bytes: number
  readonly newBytes: number
  /** What tells the last part from all others; the next one names it. */
  readonly last: string
}

/** The place of the page that has the key. */
export function pageAt(pages: readonly Page[], key: string): number {
  let low = 0
  let high = pages.length
  while (high - low > 1) {
    const middle = (low + high) >>> 1
    if (pages[middle]!.first <= key) low = middle
    else high = middle
  }
  return low
}

/**
 * The keys below:
 *
 *     h                          proof that the keys at hand are those of this store
 *     f number of a page (6)     the first key of the page
 *     p number (6) part (2)      rows
 */
export const HEAD_ROW = Buffer.from('h')
export const FIRST_ROWS = { gte: Buffer.from('f'), lt: Buffer.from('g') }
export const PART_ROWS = { gte: Buffer.from('p'), lt: Buffer.from('q') }

const NUMBER_BYTES = 6
export const PARTS_MAX = 0xffff

export function firstRow(number: number): Buffer {
  const key = Buffer.allocUnsafe(1 + NUMBER_BYTES)
  key.set(FIRST_ROWS.gte)
  key.writeUIntBE(number, 1, NUMBER_BYTES)
  return key
}

export function partRow(number: number, part: number): Buffer {
  const key = Buffer.allocUnsafe(3 + NUMBER_BYTES)
  key.set(PART_ROWS.gte)
  key.writeUIntBE(number, 1, NUMBER_BYTES)
  key.writeUInt16BE(part, 1 + NUMBER_BYTES)
  return key
}

/** Of a key of either kind. */
export const pageNumber = (key: Uint8Array): number =>
  Buffer.from(key.buffer, key.byteOffset, key.length).readUIntBE(1, NUMBER_BYTES)

/** All parts of one page. */
export const partsScan = ({ number }: Page): StoreScan => ({
  gte: partRow(number, 0),
  lt: partRow(number + 1, 0),
  reverse: false,
  values: true,
  rowsMax: PARTS_MAX + 1,
  bytesMax: Infinity,
})
