import {
  compareBytes,
  equalBytes,
  LIMITS,
  type StorePage,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'
import { takesRow } from '../engine.js'
import type { ReadPage } from './nearScans.js'
import { firstWhere } from './openTable.js'

/**
 * The latest pages of `shared` scans, also those that are still being read. The history of all shards is one table, so a watch or a backup
 * of many shards has each of them read the same rows. A page belongs to one moment of the store, and never gets out of date.
 */
export class SharedPages<Moment> {
  /** Oldest first. */
  #kept: Kept<Moment>[] = []

  /** A reader that begins inside a page gets the rest of it, so its next scan begins where those of the others do. */
  async read(moment: Moment, scan: StoreScan, readPage: ReadPage): Promise<StorePage> {
    const kept = this.#kept.findLast(other => other.moment === moment && reaches(other, scan.gte))
    return partOf(await (kept ?? this.#begin(moment, scan, readPage)).page, scan)
  }

  forget(moment: Moment): void {
    this.#kept = this.#kept.filter(other => other.moment !== moment)
  }

  #begin(moment: Moment, scan: StoreScan, readPage: ReadPage): Kept<Moment> {
    // Readers end at different rows, so the page may go on to the end of the table.
    const page = readPage({ ...scan, lt: Uint8Array.of(scan.gte[0]! + 1) })
    const kept: Kept<Moment> = { moment, gte: scan.gte, page, last: null }
    this.#kept = [...this.#kept, kept].slice(-LIMITS.sharedPagesMax)
    page.then(
      ({ rows }) => (kept.last = rows.at(-1)?.key ?? null),
      () => (this.#kept = this.#kept.filter(other => other !== kept)),
    )
    return kept
  }
}

interface Kept<Moment> {
  readonly moment: Moment
  readonly gte: Uint8Array
  readonly page: Promise<StorePage>
  /** The key of its last row; null: it is still being read, or has none. */
  last: Uint8Array | null
}

const reaches = ({ gte, last }: Kept<unknown>, key: Uint8Array): boolean =>
  last === null ? equalBytes(gte, key) : compareBytes(gte, key) <= 0 && compareBytes(key, last) <= 0

function partOf(page: StorePage, scan: StoreScan): StorePage {
  const [first, end] = [scan.gte, scan.lt].map(bound =>
    firstWhere(page.rows, ({ key }) => compareBytes(key, bound) >= 0),
  ) as [number, number]
  const rows: StoreRow[] = []
  const fill = { rows: 0, bytes: 0 }
  for (let at = first; at < end; at++) {
    const row = page.rows[at]!
    if (!takesRow(fill, scan, row.key.length + row.value.length)) return { rows, more: true }
    rows.push(row)
  }
  return { rows, more: page.more && end === page.rows.length }
}
