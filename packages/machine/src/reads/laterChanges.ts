import {
  compareBytes,
  type KeyRange,
  type KeyValue,
  LIMITS,
  rangeContains,
  type Revision,
  successor,
  toKeyString,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeHistory, decodePast } from '../rows/record.js'
import { currentKey, historyStart, parseHistoryKey, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows, type View } from '../rows/view.js'

/**
 * What has changed in a range since a recent revision. With these corrections, the current table shows that revision, and
 * the past table, which has the range's whole history, need not be scanned.
 */
export interface LaterChanges {
  /** The current rows of the changed keys, as key strings. */
  readonly rows: ReadonlySet<string>
  /** The versions that these keys had at the revision, in key order. A walk takes them from the front. */
  readonly replaced: Replaced[]
}

interface Replaced {
  readonly key: Uint8Array
  readonly mod: Revision
}

/** The history of all shards lies together, so this counts their changes too. */
const CHANGES_MAX = 8 * LIMITS.pageRowsMax
/** Values come with the versions: few at a time, so that large ones do not fill the memory. */
const VERSIONS_MAX = 64

/**
 * Null: there are too many, or some are compacted. Not for a view with a half-written command, whose changes lie beyond its
 * revision.
 */
export function* laterChanges(view: View, range: KeyRange, revision: Revision): Step<LaterChanges | null> {
  if (revision < view.compactRevision || view.revision - revision > CHANGES_MAX) return null
  const later = { gte: historyStart(revision + 1), lt: historyStart(view.revision + 1) }
  const size = { rowsMax: CHANGES_MAX, bytesMax: LIMITS.pageBytesMax }
  const page = (yield* scanRows(view, [{ ...later, ...size, reverse: false, values: true }]))[0]!
  if (page.next !== null) return null
  const rows = new Set<string>()
  const replaced = new Map<string, Replaced>()
  for (const row of page.rows) {
    const key = parseHistoryKey(row.key)?.key
    if (key === undefined) throw new CorruptRecordError(row.key, 'not a history row')
    // The row may be another shard's. Damage found here would be blamed on this one.
    if (!rangeContains(range, key)) continue
    const { prev } = decodeHistory(view.checksum, row.key, row.value)
    const name = toKeyString(currentKey(key))
    rows.add(name)
    if (prev !== 0 && prev <= revision) replaced.set(name, { key, mod: prev })
  }
  return { rows, replaced: [...replaced.values()].sort((a, b) => compareBytes(a.key, b.key)) }
}

/** Where the next page of the current table must end, so that few replaced versions fall into it. Null: anywhere. */
export function pageEndFor({ replaced }: LaterChanges): Uint8Array | null {
  return replaced.length > VERSIONS_MAX ? successor(currentKey(replaced[VERSIONS_MAX - 1]!.key)) : null
}

/** Removes the replaced versions whose current rows lie before `end` (null: all), and reads them. */
export function* takeReplaced(
  view: View,
  { replaced }: LaterChanges,
  end: Uint8Array | null,
): Step<KeyValue[]> {
  const left = end === null ? -1 : replaced.findIndex(({ key }) => compareBytes(currentKey(key), end) >= 0)
  const taken = replaced.splice(0, left === -1 ? replaced.length : left)
  const rowKeys = taken.map(({ key, mod }) => pastKey(key, mod))
  const rows = yield* getRows(view, rowKeys)
  return rows.map((row, at) => {
    if (row === null) throw new CorruptRecordError(rowKeys[at]!, 'history without its version')
    return decodePast(view.checksum, rowKeys[at]!, taken[at]!.key, row).kv
  })
}
