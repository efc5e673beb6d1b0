import {
  type KeyRange,
  type KeyValue,
  type LeaseId,
  LIMITS,
  ok,
  rangeContains,
  refuse,
  type Result,
  type Revision,
  type StoreRow,
  compareBytes,
} from '@kvorum/model'
import type { Reader } from '../reads/reader.js'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeCurrent, decodeHistory, decodePast } from '../rows/record.js'
import {
  attachmentRows,
  currentKey,
  historyStart,
  parseAttachmentKey,
  parseHistoryKey,
  pastKey,
} from '../rows/rowKeys.js'
import { nextSlice } from '../rows/slices.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows, type View } from '../rows/view.js'

/** Values come with the versions: this many at a time, so that large ones do not fill the memory. */
const VERSIONS_MAX = 64
/** Keys without their versions are read this many at a time. */
const KEYS_MAX = 2_048

/**
 * Walks the keys attached to a lease in the state before the command that is being written, if any: that one
 * may have removed attachments already. First those it changed, which its history rows name, then those whose
 * current version is still the one before it.
 */
export interface AttachmentCursor {
  /** Of the shard. */
  readonly range: KeyRange
  readonly lease: LeaseId
  /** The revision being written, or 0. That of a transaction over several shards may be below the shard's. */
  readonly applying: Revision
  /** What is left of the history rows of the revision being written; null: there are none, or no more. */
  changed: { gte: Uint8Array; lt: Uint8Array } | null
  attached: { gte: Uint8Array; lt: Uint8Array } | null
  /** Of the next page. */
  versionsMax: number
}

export const openAttachments = (range: KeyRange, lease: LeaseId, applying: Revision): AttachmentCursor => ({
  range,
  lease,
  applying,
  versionsMax: VERSIONS_MAX,
  changed: applying === 0 ? null : { gte: historyStart(applying), lt: historyStart(applying + 1) },
  attached: attachmentRows(range, lease),
})

export const attachmentScan = (rows: { gte: Uint8Array; lt: Uint8Array }) => ({
  reverse: false,
  values: false,
  rowsMax: VERSIONS_MAX,
  bytesMax: LIMITS.pageBytesMax,
  ...rows,
})

/** The next attached keys with their versions, possibly none; null behind the last. */
export function* nextAttached(view: View, cursor: AttachmentCursor): Step<KeyValue[] | null> {
  if (cursor.changed !== null) return yield* nextChanged(view, cursor, cursor.changed)
  if (cursor.attached === null) return null
  const page = (yield* scanRows(view, [
    { ...attachmentScan(cursor.attached), rowsMax: cursor.versionsMax },
  ]))[0]!
  cursor.attached = page.next === null ? null : { ...cursor.attached, gte: page.next }
  const keys = page.rows.map(attachedKeyOf)
  const rows = yield* getRows(view, keys.map(currentKey))
  const bytes = rows.reduce((sum, row) => sum + (row?.length ?? 0), 0)
  if (rows.length > 0) cursor.versionsMax = Math.min(VERSIONS_MAX, nextSlice(rows.length, bytes))
  const found: KeyValue[] = []
  keys.forEach((key, i) => {
    const row = rows[i] ?? null
    const kv = row === null ? null : decodeCurrent(view.checksum, currentKey(key), key, row)
    // Missing or newer: changed by the command being written, and found by its history row.
    if (kv !== null && kv.mod <= view.revision && kv.mod !== cursor.applying && kv.lease === cursor.lease)
      found.push(kv)
    else if (!view.past()) throw new CorruptRecordError(page.rows[i]!.key, 'attachment without its key')
  })
  return found
}

/** If the cursor stands within `range`, it goes on behind it. */
export function skipAttached(cursor: AttachmentCursor, range: KeyRange): void {
  const { attached } = cursor
  if (attached === null) return
  const { gte, lt } = attachmentRows(range, cursor.lease)
  if (compareBytes(attached.gte, gte) < 0 || compareBytes(attached.gte, lt) >= 0) return
  cursor.attached = compareBytes(lt, attached.lt) < 0 ? { gte: lt, lt: attached.lt } : null
}

/** As `nextAttached`, but much faster: it neither reads the versions nor checks that they exist. */
export function* nextAttachedKeys(
  view: View,
  cursor: AttachmentCursor,
  rowsMax = KEYS_MAX,
): Step<Uint8Array[] | null> {
  if (view.past()) return (yield* nextAttached(view, cursor))?.map(({ key }) => key) ?? null
  if (cursor.attached === null) return null
  const page = (yield* scanRows(view, [{ ...attachmentScan(cursor.attached), rowsMax }]))[0]!
  cursor.attached = page.next === null ? null : { ...cursor.attached, gte: page.next }
  return page.rows.map(attachedKeyOf)
}

function attachedKeyOf(row: StoreRow): Uint8Array {
  const key = parseAttachmentKey(row.key)
  if (key === null) throw new CorruptRecordError(row.key, 'not an attachment')
  return key
}

function* nextChanged(
  view: View,
  cursor: AttachmentCursor,
  changed: { gte: Uint8Array; lt: Uint8Array },
): Step<KeyValue[]> {
  const scan = { ...attachmentScan(changed), values: true }
  const page = (yield* scanRows(view, [scan]))[0]!
  cursor.changed = page.next === null ? null : { ...changed, gte: page.next }
  const replaced: { key: Uint8Array; rowKey: Uint8Array }[] = []
  for (const row of page.rows) {
    const at = parseHistoryKey(row.key)
    if (at === null) throw new CorruptRecordError(row.key, 'not a history row')
    // A revision may be of several shards.
    if (!rangeContains(cursor.range, at.key)) continue
    const { prev } = decodeHistory(view.checksum, row.key, row.value)
    if (prev !== 0) replaced.push({ key: at.key, rowKey: pastKey(at.key, prev) })
  }
  const rows = yield* getRows(
    view,
    replaced.map(({ rowKey }) => rowKey),
  )
  const found: KeyValue[] = []
  replaced.forEach(({ key, rowKey }, i) => {
    const row = rows[i] ?? null
    if (row === null) throw new CorruptRecordError(rowKey, 'history without its version')
    const { kv } = decodePast(view.checksum, rowKey, key, row)
    if (kv.lease === cursor.lease) found.push(kv)
  })
  return found
}

/** The keys attached to a lease, in order; none where there is no such lease. */
export function* leaseKeys(reader: Reader, lease: LeaseId): Step<Result<Uint8Array[]>> {
  const cursor = openAttachments(reader.range, lease, reader.applying)
  const keys: Uint8Array[] = []
  let charge = 0
  for (;;) {
    const page = yield* nextAttachedKeys(reader.view, cursor)
    if (page === null) return ok(keys.sort(compareBytes))
    for (const key of page) {
      charge += key.length + 16
      if (charge > reader.responseBytesMax) return refuse('responseTooLarge')
      keys.push(key)
    }
  }
}
