import { compareBytes, LIMITS, type Revision, successor } from '@kvorum/model'
import type { MergedPage } from '../rows/mergePage.js'
import { decodeCurrent, decodePast } from '../rows/record.js'
import { currentKey, historyStart, parseHistoryKey, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows, type View } from '../rows/view.js'
import type { Reader } from './reader.js'

/**
 * Where the history of one key goes on after `page`; null if the key has no further change up to `last`. The history rows
 * of all keys lie together, but the key's own versions and tombstones name every revision that changed it.
 */
export function* skipToChange(
  { view }: Reader,
  key: Uint8Array,
  { rows, next }: MergedPage,
  last: Revision,
): Step<Uint8Array | null> {
  const row = rows.at(-1)
  const passed = row === undefined ? null : parseHistoryKey(row.key)
  if (next === null || passed === null) return next
  // The page may have ended in the middle of a revision.
  const revision = yield* firstChange(view, key, passed.revision, last)
  if (revision === null) return null
  const start = historyStart(revision)
  return compareBytes(start, next) > 0 ? start : next
}

/** The first revision from `from` to `to`, both inclusive, that put or deleted the key. */
function* firstChange(view: View, key: Uint8Array, from: Revision, to: Revision): Step<Revision | null> {
  const rowKey = currentKey(key)
  const row = (yield* getRows(view, [rowKey]))[0] ?? null
  const newest = row === null ? Infinity : decodeCurrent(view.checksum, rowKey, key, row).mod
  if (newest < from) return null
  const first = (yield* firstPastChange(view, key, from, to)) ?? newest
  return first <= to ? first : null
}

const OLDEST = { reverse: true, values: true, rowsMax: 1, bytesMax: LIMITS.pageBytesMax }

/** Versions of a key are stored newest first, so the scan runs backwards. */
function* firstPastChange(view: View, key: Uint8Array, from: Revision, to: Revision): Step<Revision | null> {
  const gte = pastKey(key, to)
  let lt: Uint8Array | null = successor(pastKey(key, from))
  while (lt !== null) {
    const page: MergedPage = (yield* scanRows(view, [{ gte, lt, ...OLDEST }]))[0]!
    const row = page.rows[0]
    if (row !== undefined) return decodePast(view.checksum, row.key, key, row.value).kv.mod
    lt = page.next
  }
  return null
}
