import type { ClassicLevel } from 'classic-level'
import { assert, EMPTY, type StorePage, type StoreRow, type StoreScan } from '@kvorum/model'
import { takesRow } from '../engine.js'
import { nearGroups, readNear, type ReadPage } from './nearScans.js'

/** `level` exports the same class; its types leave out approximateSize, so it is imported from where it lives. */
export type Database = ClassicLevel<Uint8Array, Uint8Array>
export type Snapshot = ReturnType<Database['snapshot']>
export type Item = readonly [key: Uint8Array, value: Uint8Array]

/** Rows read from LevelDB at a time, and the bytes it may gather for them. */
const READ_ROWS_MAX = 1_024
export const READ_BYTES_MAX = 256 * 1024

/** Scans that are open at a time. One after the other, each would wait for the event loop several times. */
const SCANS_AT_ONCE = 32

export interface Pages {
  /** One for each scan that was asked for. */
  readonly pages: StorePage[]
  /** The scans that LevelDB ran for them, and their pages. Damage anywhere in these could have hidden a row. */
  readonly ran: { readonly scans: StoreScan[]; readonly pages: StorePage[] }
}

/** Ends only when none of its scans is open any more, also where one has failed. */
export async function readPages(scans: readonly StoreScan[], readOne: ReadPage): Promise<Pages> {
  const ran: Pages['ran'] = { scans: [], pages: [] }
  const read: ReadPage = async scan => {
    const page = await readOne(scan)
    ran.scans.push(scan)
    ran.pages.push(page)
    return page
  }
  const pages: StorePage[] = []
  const readGroup = async (group: readonly number[]): Promise<void> => {
    const found = await readNear(
      group.map(at => scans[at]!),
      read,
    )
    for (const [nth, at] of group.entries()) pages[at] = found[nth]!
  }
  const groups = nearGroups(scans)
  for (let at = 0; at < groups.length; at += SCANS_AT_ONCE) {
    const reads = groups.slice(at, at + SCANS_AT_ONCE).map(readGroup)
    if (reads.length > 1) await Promise.allSettled(reads)
    for (const done of reads) await done
  }
  return { pages, ran }
}

/** Rejects if LevelDB has stepped over damage on its way. */
export async function readPage(db: Database, scan: StoreScan, snapshot: Snapshot): Promise<StorePage> {
  const { gte, lt, reverse, values } = scan
  const stop = new AbortController()
  const cursor = db.iterator({
    gte,
    lt,
    reverse,
    values,
    // A value that is not wanted still comes as an empty one, and a string costs much less than a buffer.
    valueEncoding: values ? 'view' : 'utf8',
    snapshot,
    signal: stop.signal,
    highWaterMarkBytes: READ_BYTES_MAX,
  })
  try {
    const page = await fillPage(scan, rowsMax => cursor.nextv(rowsMax))
    if (page.more) await endEarly(cursor, stop)
    return page
  } finally {
    await cursor.close()
  }
}

/** `next` gives the next rows of the scan, and none at its end. */
export async function fillPage(
  scan: StoreScan,
  next: (rowsMax: number) => Promise<readonly Item[]>,
): Promise<StorePage> {
  assert(scan.rowsMax > 0, () => 'a page must have room for at least one row')
  const rows: StoreRow[] = []
  const fill = { rows: 0, bytes: 0 }
  for (;;) {
    // One row beyond the page tells whether there is more.
    const items = await next(Math.min(scan.rowsMax + 1 - rows.length, READ_ROWS_MAX))
    if (items.length === 0) return { rows, more: false }
    for (const [key, found] of items) {
      const value = scan.values ? found : EMPTY
      if (!takesRow(fill, scan, key.length + value.length)) return { rows, more: true }
      rows.push({ key, value })
    }
  }
}

/**
 * LevelDB skips blocks that it cannot read, and classic-level reports that only when an iterator ends. An aborted one ends
 * without reading more. Its public `nextv` would reject before it asks LevelDB.
 */
async function endEarly(cursor: object, stop: AbortController): Promise<void> {
  stop.abort('the page is full')
  try {
    await (cursor as { _nextv(size: number): Promise<unknown> })._nextv(1)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'LEVEL_ABORTED') throw error
  }
}
