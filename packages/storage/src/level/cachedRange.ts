import { EMPTY, fromKeyString, toKeyString, type StoreRow, type StoreScan } from '@kvorum/model'
import { takesRow, type PageFill } from '../engine.js'
import { PackedRows } from './packedRows.js'
import type { KeyString } from './tableFormat.js'

/** The keys from `gte` up to `lt`. */
export interface Bounds {
  readonly gte: KeyString
  readonly lt: KeyString
}

/** All rows that the store has within the bounds, in order. */
export interface RangeRows extends Bounds {
  readonly rows: readonly StoreRow[]
  /** False: every value is empty, because the rows were only counted. */
  readonly hasValues: boolean
}

/** A write, as strings: a small buffer would keep a whole block of Node's pool alive. */
export interface Change {
  readonly key: KeyString
  readonly value: string | null
}

/** A read after a change copies the whole range, so ranges are small. */
const ROWS_MAX = 128
const BYTES_MAX = 64 * 1024
/** Roughly what the objects take. */
const RANGE_BYTES = 768
const CHANGE_BYTES = 96

/** One entry of the scan cache. Changes are only noted, and merged into the rows if somebody reads them again. */
export class CachedRange implements Bounds {
  readonly gte: KeyString
  readonly lt: KeyString
  readonly hasValues: boolean
  /** The store has had these rows since the batch with this number. */
  since: number
  wasRead = false
  readonly #rows: PackedRows
  readonly #changes: Change[] = []
  #changeBytes = 0

  private constructor({ gte, lt, rows, hasValues }: RangeRows, since: number) {
    this.gte = gte
    this.lt = lt
    this.hasValues = hasValues
    this.since = since
    this.#rows = new PackedRows(rows)
  }

  /** As many adjacent ranges as the rows need. */
  static of({ gte, lt, rows, hasValues }: RangeRows, since: number): CachedRange[] {
    const parts = evenParts(rows)
    const starts = parts.map((part, at) => (at === 0 ? gte : toKeyString(part[0]!.key)))
    return parts.map(
      (part, at) =>
        new CachedRange({ gte: starts[at]!, lt: starts[at + 1] ?? lt, rows: part, hasValues }, since),
    )
  }

  get memoryBytes(): number {
    return RANGE_BYTES + this.gte.length + this.lt.length + this.#rows.memoryBytes + this.#changeBytes
  }

  get hasChanges(): boolean {
    return this.#changes.length > 0
  }

  /** So much was written since the last read that the range is not worth keeping. */
  get isMostlyWritten(): boolean {
    return this.#changeBytes > BYTES_MAX
  }

  /** Worth joining with a neighbour. */
  get isSmall(): boolean {
    return this.#rows.count < ROWS_MAX / 4 && this.memoryBytes < BYTES_MAX / 4
  }

  change(change: Change, batch: number): void {
    this.#changes.push(change)
    this.#changeBytes += CHANGE_BYTES + change.key.length + (change.value?.length ?? 0)
    this.since = batch
  }

  /** Its rows within the bounds, with the changes applied. */
  within({ gte, lt }: Bounds): RangeRows {
    const { hasValues } = this
    const first = this.#rows.countBelow(gte)
    const rows = this.#rows.copy(first, this.#rows.countBelow(lt), hasValues)
    const newest = new Map(this.#changes.map(({ key, value }) => [key, value]))
    // Highest key first, so that the positions of the others do not move.
    for (const [key, value] of [...newest].sort(([a], [b]) => (a < b ? 1 : -1))) {
      if (key < gte || key >= lt) continue
      const at = this.#rows.countBelow(key)
      const added =
        value === null ? [] : [{ key: fromKeyString(key), value: hasValues ? fromKeyString(value) : EMPTY }]
      rows.splice(at - first, this.#rows.countBelow(`${key}\0`) - at, ...added)
    }
    return { gte, lt, rows, hasValues }
  }

  /** Adds its rows to a page, and returns whether they all fit. Only for a range without changes. */
  readInto(page: StoreRow[], fill: PageFill, scan: StoreScan, { gte, lt }: Bounds): boolean {
    const { reverse, values } = scan
    const rows = this.#rows
    const first = gte <= this.gte ? 0 : rows.countBelow(gte)
    const end = lt >= this.lt ? rows.count : rows.countBelow(lt)
    let taken = 0
    while (
      first + taken < end &&
      takesRow(fill, scan, rows.bytesOf(reverse ? end - 1 - taken : first + taken, values))
    )
      taken++
    page.push(
      ...(reverse ? rows.copy(end - taken, end, values).reverse() : rows.copy(first, first + taken, values)),
    )
    this.wasRead = true
    return first + taken === end
  }
}

/** By halves, so that a range that grows row by row does not shed ranges of one row. */
function evenParts(rows: readonly StoreRow[]): (readonly StoreRow[])[] {
  const fits =
    rows.length <= ROWS_MAX &&
    rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0) <= BYTES_MAX
  if (fits || rows.length === 1) return [rows]
  const middle = rows.length >> 1
  return [...evenParts(rows.slice(0, middle)), ...evenParts(rows.slice(middle))]
}
