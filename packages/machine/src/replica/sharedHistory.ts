import {
  compareBytes,
  isEmptyRange,
  LIMITS,
  rangeContains,
  type KeyRange,
  type StoreRow,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { parseHistoryKey, type HistoryKey } from '../rows/rowKeys.js'

/** The history rows of all shards lie together, in the order of their revisions. */
export interface HistoryRow {
  readonly row: StoreRow
  readonly at: HistoryKey
}

/** History rows are small, and most of them may be of other shards: they are read in longer pages. */
export const HISTORY_PAGE_FACTOR = 8

/** Rows in a page that is worked through for so many shards, each of which writes down how far it has come. */
export const historyPageRows = (shards: number, rowsWanted = 0): number =>
  Math.min(Math.max(LIMITS.pageRowsMax * shards, rowsWanted), LIMITS.pageRowsMax * HISTORY_PAGE_FACTOR)

interface Owner {
  readonly range: KeyRange
}

/** Gives each of the shards its rows, in their order. Shards must not overlap; rows of others are left out. */
export function historyByShard<Shard extends Owner>(
  shards: readonly Shard[],
  rows: readonly StoreRow[],
): Map<Shard, HistoryRow[]> {
  const sorted = shards
    .filter(({ range }) => !isEmptyRange(range))
    .sort((a, b) => compareBytes(a.range.start, b.range.start))
  const found = new Map<Shard, HistoryRow[]>()
  for (const row of rows) {
    const at = parseHistoryKey(row.key)
    if (at === null) throw new CorruptRecordError(row.key, 'not a history row')
    const shard = ownerOf(sorted, at.key)
    if (shard === null) continue
    if (!found.has(shard)) found.set(shard, [])
    found.get(shard)!.push({ row, at })
  }
  return found
}

function ownerOf<Shard extends Owner>(sorted: readonly Shard[], key: Uint8Array): Shard | null {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareBytes(sorted[middle]!.range.start, key) <= 0) low = middle + 1
    else high = middle
  }
  const shard = sorted[low - 1]
  return shard !== undefined && rangeContains(shard.range, key) ? shard : null
}
