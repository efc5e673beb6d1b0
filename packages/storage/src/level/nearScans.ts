import { compareBytes, type StorePage, type StoreRow, type StoreScan } from '@kvorum/model'
import { takesRow } from '../engine.js'

/**
 * An iterator of LevelDB costs as much as dozens of keys. When many leases end, each needs a scan of a key or two, and those that
 * were granted together lie side by side. So short scans are tried as one.
 */

export type ReadPage = (scan: StoreScan) => Promise<StorePage>

/** Scans that are tried together. */
const GROUP_MAX = 16
const ROWS_OF_A_SCAN = 2
const BYTES_MAX = 64 * 1024

/** Fewer scans are quicker side by side than one after the other. */
const SHARING_MIN = 32

/** The positions of the scans, in groups for `readNear`. */
export function nearGroups(scans: readonly StoreScan[]): number[][] {
  if (scans.length < SHARING_MIN) return scans.map((_, at) => [at])
  const groups: number[][] = []
  const sharing: number[] = []
  for (const [at, { reverse, values }] of scans.entries()) {
    if (reverse || values) groups.push([at])
    else sharing.push(at)
  }
  sharing.sort((a, b) => compareBytes(scans[a]!.gte, scans[b]!.gte))
  for (let at = 0; at < sharing.length; at += GROUP_MAX) groups.push(sharing.slice(at, at + GROUP_MAX))
  return groups
}

/** The page that each scan of a group would give by itself. */
export async function readNear(scans: readonly StoreScan[], read: ReadPage): Promise<StorePage[]> {
  const pages: StorePage[] = []
  // If two tries in a row save nothing, the scans lie too far apart.
  for (let misses = 0; misses < 2 && scans.length - pages.length > 1;) {
    const rest = scans.slice(pages.length)
    const found = pagesIn(await read(hullOf(rest)), rest)
    misses = found.length > 1 ? 0 : misses + 1
    pages.push(...(found.length > 0 ? found : [await read(rest[0]!)]))
  }
  for (const scan of scans.slice(pages.length)) pages.push(await read(scan))
  return pages
}

const hullOf = (scans: readonly StoreScan[]): StoreScan => ({
  gte: scans[0]!.gte,
  lt: scans.map(({ lt }) => lt).reduce((last, lt) => (compareBytes(lt, last) > 0 ? lt : last)),
  reverse: false,
  values: false,
  rowsMax: ROWS_OF_A_SCAN * scans.length,
  bytesMax: BYTES_MAX,
})

/** Of the first scans, as far as the hull's page reaches. */
function pagesIn(hull: StorePage, scans: readonly StoreScan[]): StorePage[] {
  const pages: StorePage[] = []
  for (const scan of scans) {
    const page = pageIn(hull, scan)
    if (page === null) break
    pages.push(page)
  }
  return pages
}

/** Null: the hull's page ends before that of the scan. */
function pageIn(hull: StorePage, scan: StoreScan): StorePage | null {
  const rows: StoreRow[] = []
  const fill = { rows: 0, bytes: 0 }
  for (const row of hull.rows) {
    if (compareBytes(row.key, scan.gte) < 0) continue
    if (compareBytes(row.key, scan.lt) >= 0) return { rows, more: false }
    if (!takesRow(fill, scan, row.key.length)) return { rows, more: true }
    rows.push(row)
  }
  return hull.more ? null : { rows, more: false }
}
