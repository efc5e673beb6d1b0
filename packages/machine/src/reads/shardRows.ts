import {
  LIMITS,
  rangeContains,
  type ShardRowsRead,
  type StoreNeed,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'
import type { MergedPage } from '../rows/mergePage.js'
import { GROUP_ROWS, isAttachment, parseAttachmentKey, TABLES, userKeyOf } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows } from '../rows/view.js'
import type { Reader } from './reader.js'

/** Pages after which whoever asks gets what was found, and is told how far the scan has come. */
const LOOKED_MAX = 8
/** The same if nothing was found. A read of several ranges fails on an empty page, so it must get past a large delete. */
const LOOKED_IN_VAIN_MAX = 64

/** Rows of the reader's shard for somebody who is elsewhere. Other shards' rows lie between them, and are left out. */
export function* readShardRows(
  reader: Reader,
  { gets, scans }: StoreNeed,
): Step<Pick<ShardRowsRead, 'values' | 'pages'>> {
  const bounded = scans.map(boundedScan)
  const values = yield* getRows(reader.view, gets)
  const first = bounded.length === 0 ? [] : yield* scanRows(reader.view, bounded)
  const pages: MergedPage[] = []
  for (const [at, page] of first.entries()) pages.push(yield* pageOf(reader, bounded[at]!, page))
  return {
    values: values.map((value, at) => (isRowOf(reader, gets[at]!) ? value : null)),
    pages,
  }
}

/** Scans on while other shards' rows leave the page short: each page costs the asker a round trip. */
function* pageOf(reader: Reader, scan: StoreScan, first: MergedPage): Step<MergedPage> {
  const rows: StoreRow[] = []
  let bytes = 0
  let page = first
  for (let looked = 1; ; looked++) {
    const before = rows.length
    for (const row of page.rows) {
      if (!isRowOf(reader, row.key)) continue
      if (rows.length >= scan.rowsMax || bytes >= scan.bytesMax) return { rows, next: row.key }
      rows.push(row)
      bytes += row.key.length + row.value.length
    }
    const isWhole = rows.length > 0 && rows.length - before === page.rows.length
    const isEnough = looked >= (rows.length > 0 ? LOOKED_MAX : LOOKED_IN_VAIN_MAX)
    if (isWhole || isEnough || page.next === null) return { rows, next: page.next }
    page = (yield* scanRows(reader.view, [{ ...scan, gte: page.next, rowsMax: LIMITS.skippedRowsMax }]))[0]!
  }
}

/** Whoever asks has the same bounds. */
const boundedScan = (scan: StoreScan): StoreScan => ({
  ...scan,
  reverse: false,
  shared: scan.values && scan.gte[0] === TABLES.history && scan.lt[0] === TABLES.history,
  rowsMax: Math.min(scan.rowsMax, LIMITS.pageRowsMax),
  bytesMax: Math.min(scan.bytesMax, LIMITS.pageBytesMax),
})

/** The marks of a half-installed snapshot and of a replica that has gone speak of the store they are in. */
function isRowOf({ group, range }: Reader, row: Uint8Array): boolean {
  if (isAttachment(row)) {
    const key = parseAttachmentKey(row)
    return key !== null && rangeContains(range, key)
  }
  if (row[0] === TABLES.group)
    return (
      row.length >= 6 &&
      Buffer.from(row).readUInt32BE(1) === group &&
      row[5] !== GROUP_ROWS.installing &&
      row[5] !== GROUP_ROWS.retired
    )
  const key = userKeyOf(row)
  return key !== null && rangeContains(range, key)
}
