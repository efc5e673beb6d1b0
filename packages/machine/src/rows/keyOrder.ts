import { compareAt } from './rowBytes.js'

/** Where the keys of some rows lie. */
export interface Keys {
  bytesOf(row: number): Buffer
  startOf(row: number): number
  endOf(row: number): number
}

/** Orders two rows by their keys, which are known to begin with `depth` equal bytes. */
export const compareRows = (a: Keys, rowA: number, b: Keys, rowB: number, depth = 0): number =>
  compareAt(
    a.bytesOf(rowA),
    a.startOf(rowA) + depth,
    a.endOf(rowA),
    b.bytesOf(rowB),
    b.startOf(rowB) + depth,
    b.endOf(rowB),
  )

export const compareRowTo = (keys: Keys, row: number, key: Uint8Array): number =>
  compareAt(keys.bytesOf(row), keys.startOf(row), keys.endOf(row), key, 0, key.length)

/** Sorts rows by their keys, without an object or a string for any of them. Rows of the same key keep their order. */
export function sortByKey(keys: Keys, rows: Uint32Array): void {
  if (rows.length > ROWS_MAX) rows.sort((a, b) => compareRows(keys, a, keys, b))
  else sortPart(keys, rows, 0, rows.length, 0)
}

/** Fewer rows are compared with each other. */
const CODED_ROWS_MIN = 24
/** With a code it stays within the whole numbers of a double. */
const ROWS_MAX = 2 ** 20
/** Without it, long keys would be compared to their ends before a later one turns out to differ at once. */
const WINDOW_BYTES = 32
const CODE_BYTES = 4
/** A digit of a code is a byte plus one, or 0 after the end of the key. */
const CODE_BASE = 257

/** The keys of these rows begin with `depth` equal bytes. */
function sortPart(keys: Keys, rows: Uint32Array, from: number, to: number, depth: number): void {
  if (to - from < 2) return
  let differAt = depth
  for (let shared = WINDOW_BYTES; shared === WINDOW_BYTES; differAt += shared)
    shared = sharedBytes(keys, rows, from, to, differAt)
  if (to - from < CODED_ROWS_MIN) insertEach(keys, rows, from, to, differAt)
  else sortByCodes(keys, rows.subarray(from, to), differAt)
}

function insertEach(keys: Keys, rows: Uint32Array, from: number, to: number, depth: number): void {
  for (let next = from + 1; next < to; next++) {
    const row = rows[next]!
    let at = next
    for (; at > from && compareRows(keys, rows[at - 1]!, keys, row, depth) > 0; at--) rows[at] = rows[at - 1]!
    rows[at] = row
  }
}

/** A number holds what a key has at `depth` and, in its lowest digits, the place of its row: nothing is sorted faster. */
function sortByCodes(keys: Keys, rows: Uint32Array, depth: number): void {
  const numbers = new Float64Array(rows.length)
  for (let i = 0; i < rows.length; i++) numbers[i] = codeOf(keys, rows[i]!, depth) * ROWS_MAX + i
  numbers.sort()
  const before = rows.slice()
  for (let from = 0, to = 0; from < rows.length; from = to) {
    const code = Math.floor(numbers[from]! / ROWS_MAX)
    const base = code * ROWS_MAX
    for (; to < rows.length && numbers[to]! - base < ROWS_MAX; to++) rows[to] = before[numbers[to]! - base]!
    // Keys that end within the same code are equal.
    if (to - from > 1 && code % CODE_BASE !== 0) sortPart(keys, rows, from, to, depth + CODE_BYTES)
  }
}

/** How many bytes from `depth` on all of them have in common, within one window. */
function sharedBytes(keys: Keys, rows: Uint32Array, from: number, to: number, depth: number): number {
  const first = keys.bytesOf(rows[from]!)
  const firstStart = keys.startOf(rows[from]!) + depth
  let shared = Math.min(WINDOW_BYTES, keys.endOf(rows[from]!) - firstStart)
  for (let i = from + 1; i < to && shared > 0; i++) {
    const bytes = keys.bytesOf(rows[i]!)
    const start = keys.startOf(rows[i]!) + depth
    shared = Math.min(shared, keys.endOf(rows[i]!) - start)
    for (let at = 0; at < shared; at++) if (bytes[start + at] !== first[firstStart + at]) shared = at
  }
  return shared
}

function codeOf(keys: Keys, row: number, depth: number): number {
  const bytes = keys.bytesOf(row)
  const end = keys.endOf(row)
  let code = 0
  for (let at = keys.startOf(row) + depth, left = CODE_BYTES; left > 0; at++, left--)
    code = code * CODE_BASE + (at < end ? bytes[at]! + 1 : 0)
  return code
}
