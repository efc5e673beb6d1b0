import { setImmediate as nextRound } from 'node:timers/promises'
import { TABLES } from '@kvorum/machine'
import { toKeyString, type StorePage, type StoreRow, type StoreScan, type StoreWrite } from '@kvorum/model'
import { CachedRange, type Bounds, type Change, type RangeRows } from './cachedRange.js'
import { firstWhere } from './openTable.js'
import type { KeyString } from './tableFormat.js'

/** Only current versions are cached: following the other rows of every write would cost more than it saves. */
const TABLE: Bounds = {
  gte: String.fromCharCode(TABLES.current),
  lt: String.fromCharCode(TABLES.current + 1),
}

/** Every insertion moves the ranges behind it. */
const RANGES_MAX = 4_096
/** An eviction goes through all ranges, so it makes some room to spare. */
const KEPT_SHARE = 15 / 16

/** Bytes that are copied between two rounds of the event loop: a few milliseconds. A row costs as much as `ROW_WORK` bytes. */
const SLICE_WORK = 1024 * 1024
const ROW_WORK = 128

/**
 * The ranges of the store that were scanned recently (docs/decisions/0033). It always shows the store after the last batch that
 * has ended. Readers say after which batch they began, and get only ranges that have not changed since.
 */
export class ScanCache {
  readonly #bytesMax: number
  /** Sorted, and without overlaps. */
  #ranges: CachedRange[] = []
  #bytes = 0
  #lastBatch = 0
  /** What the batch under way changes in the ranges. Null: there is none, or it has no current versions so far. */
  #coming: Change[] | null = null
  /** Where the search for a range to evict goes on. */
  #hand = 0
  /** Of all reads so far; see `SLICE_WORK`. */
  #work = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Batches are numbered as they end. */
  get lastBatch(): number {
    return this.#lastBatch
  }

  get memoryBytes(): number {
    return this.#bytes
  }

  /** `read` for each scan, with pauses for other work. */
  async readAll(scans: readonly StoreScan[], batch: number): Promise<(StorePage | null)[]> {
    const pages: (StorePage | null)[] = []
    let begun = this.#work
    for (const scan of scans) {
      if (this.#work - begun > SLICE_WORK) begun = await nextRound().then(() => this.#work)
      pages.push(this.read(scan, batch))
    }
    return pages
  }

  /** The page ends early where the cached ranges do, or after many of them had changes to merge. Null: LevelDB has to be asked. */
  read(scan: StoreScan, batch: number): StorePage | null {
    let rest = boundsOf(scan)
    if (rest === null) return null
    const rows: StoreRow[] = []
    const fill = { rows: 0, bytes: 0 }
    const begun = this.#work
    while (rest.gte < rest.lt && this.#work - begun <= SLICE_WORK) {
      const range = this.#firstFor(scan, rest, batch)
      if (range === null || !range.readInto(rows, fill, scan, rest)) break
      rest = scan.reverse ? { gte: rest.gte, lt: range.gte } : { gte: range.lt, lt: rest.lt }
    }
    this.#work += fill.bytes + ROW_WORK * fill.rows
    const more = rest.gte < rest.lt
    return more && rows.length === 0 ? null : { rows, more }
  }

  /** Takes a verified page, unless writes that it lacks have passed by already. */
  keep(scan: StoreScan, page: StorePage, batch: number): void {
    const bounds = boundsOf(scan)
    if (bounds === null || batch !== this.#lastBatch || this.#coming !== null) return
    this.#insert(rowsOf(scan, bounds, page), batch)
    this.#evict()
  }

  /** A write of the next batch. */
  add({ key, value }: StoreWrite): void {
    if (key[0] !== TABLES.current) return
    this.#coming ??= []
    if (this.#ranges.length === 0) return
    const text = toKeyString(key)
    if (this.#placeOf(text) >= 0) this.#coming.push({ key: text, value: value && toKeyString(value) })
  }

  batchEnded(): void {
    this.#lastBatch++
    for (const change of this.#coming ?? []) this.#apply(change)
    this.#coming = null
    this.#evict()
  }

  /** Nobody knows whether the store has its writes. */
  batchFailed(): void {
    this.#ranges = []
    this.#bytes = 0
    this.batchEnded()
  }

  /** Small neighbours are joined with it. Otherwise a queue would leave a trail of empty ranges for every scan to cross. */
  #insert(found: RangeRows, since: number): void {
    let first = this.#firstEndingAfter(found.gte)
    let end = firstWhere(this.#ranges, ({ gte }) => gte >= found.lt)
    if (joins(this.#ranges[first - 1], found, since)) first--
    if (joins(this.#ranges[end], found, since)) end++
    const parts = laidOver(this.#ranges.slice(first, end), found)
    this.#replace(
      first,
      end,
      parts.flatMap(rows => CachedRange.of(rows, since)),
    )
  }

  #apply(change: Change): void {
    const at = this.#placeOf(change.key)
    if (at < 0) return
    const range = this.#ranges[at]!
    this.#bytes -= range.memoryBytes
    range.change(change, this.#lastBatch)
    this.#bytes += range.memoryBytes
    if (range.isMostlyWritten) this.#replace(at, at + 1, [])
  }

  /** The range in which the rest of the scan begins, with its changes merged. Null: there is none that this reader can use. */
  #firstFor(scan: StoreScan, rest: Bounds, batch: number): CachedRange | null {
    const at = scan.reverse ? this.#placeBelow(rest.lt) : this.#placeOf(rest.gte)
    const range = at < 0 ? null : this.#ranges[at]!
    if (range === null || range.since > batch || (scan.values && !range.hasValues)) return null
    if (!range.hasChanges) return range
    this.#work += range.memoryBytes
    this.#insert(range.within(range), batch)
    return this.#firstFor(scan, rest, batch)
  }

  #firstEndingAfter(key: KeyString): number {
    return firstWhere(this.#ranges, ({ lt }) => lt > key)
  }

  /** Of the range that has this key; -1: none does. */
  #placeOf(key: KeyString): number {
    const at = this.#firstEndingAfter(key)
    return at < this.#ranges.length && this.#ranges[at]!.gte <= key ? at : -1
  }

  /** The same for the keys just below this one. */
  #placeBelow(key: KeyString): number {
    const at = firstWhere(this.#ranges, ({ lt }) => lt >= key)
    return at < this.#ranges.length && this.#ranges[at]!.gte < key ? at : -1
  }

  #replace(first: number, end: number, ranges: readonly CachedRange[]): void {
    for (const old of this.#ranges.splice(first, end - first, ...ranges)) this.#bytes -= old.memoryBytes
    for (const range of ranges) this.#bytes += range.memoryBytes
  }

  /** A range that was read since the hand last passed it stays for another round. */
  #evict(): void {
    const ranges = this.#ranges
    if (this.#bytes <= this.#bytesMax && ranges.length <= RANGES_MAX) return
    const gone = new Set<CachedRange>()
    while (this.#bytes > KEPT_SHARE * this.#bytesMax || ranges.length - gone.size > KEPT_SHARE * RANGES_MAX) {
      if (this.#hand >= ranges.length) this.#hand = 0
      const range = ranges[this.#hand++]!
      if (!range.wasRead && !gone.has(range)) {
        gone.add(range)
        this.#bytes -= range.memoryBytes
      }
      range.wasRead = false
    }
    this.#hand = ranges.slice(0, this.#hand).filter(range => !gone.has(range)).length
    this.#ranges = ranges.filter(range => !gone.has(range))
  }
}

/** Null: the scan is not for the cache. */
function boundsOf(scan: StoreScan): Bounds | null {
  if (scan.cached !== true) return null
  const gte = toKeyString(scan.gte)
  const lt = toKeyString(scan.lt)
  return TABLE.gte <= gte && gte < lt && lt <= TABLE.lt ? { gte, lt } : null
}

/** A page that is cut short says nothing about the keys beyond its last row. */
function rowsOf(
  { reverse, values: hasValues }: StoreScan,
  { gte, lt }: Bounds,
  { rows, more }: StorePage,
): RangeRows {
  const last = more ? toKeyString(rows.at(-1)!.key) : null
  if (reverse) return { gte: last ?? gte, lt, rows: rows.toReversed(), hasValues }
  return { gte, lt: last === null ? lt : `${last}\0`, rows, hasValues }
}

const joins = (range: CachedRange | undefined, { gte, lt, hasValues }: RangeRows, since: number): boolean =>
  range !== undefined &&
  (range.lt === gte || range.gte === lt) &&
  range.hasValues === hasValues &&
  range.since <= since &&
  range.isSmall

/** The new rows, with what sticks out of the old ranges on either side. */
function laidOver(old: readonly CachedRange[], found: RangeRows): RangeRows[] {
  const [left, right] = [old[0], old.at(-1)]
  let parts = [found]
  if (left !== undefined && left.gte < found.gte)
    parts = joined(left.within({ gte: left.gte, lt: found.gte }), found)
  if (right !== undefined && right.lt > found.lt)
    parts.push(...joined(parts.pop()!, right.within({ gte: found.lt, lt: right.lt })))
  return parts
}

const joined = (left: RangeRows, right: RangeRows): RangeRows[] =>
  left.hasValues === right.hasValues
    ? [{ ...left, lt: right.lt, rows: [...left.rows, ...right.rows] }]
    : [left, right]
