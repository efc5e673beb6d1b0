import { type KeyValue, LIMITS, rangeContains, type Revision } from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeCurrent, decodeHistory, decodePast } from '../rows/record.js'
import {
  historyStart,
  parseHistoryKey,
  type RowRange,
  rowsOfKeys,
  TABLES,
  unescapeKey,
} from '../rows/rowKeys.js'
import { nextSlice } from '../rows/slices.js'
import type { Step } from '../rows/step.js'
import { scanRows } from '../rows/view.js'
import { deletedVersion, loadVersions, type NamedVersion, type TableName } from './loadVersions.js'
import type { Reader } from './reader.js'

/**
 * Everything that can still be read at some revision, in the order in which it was written: what a backup holds.
 *
 *     below the compact revision R   versions that are visible at R. They have no history rows any more, so they
 *                                    come in the order of their keys, to be sorted by whoever asks
 *     from R on                      every change, by the history rows
 */

/** One change of one key, numbered as etcd does: the changes of a revision count from 0. */
export interface NumberedChange {
  readonly revision: Revision
  readonly sub: number
  readonly kind: 'put' | 'delete'
  /** Of a deletion only key and mod are set. */
  readonly kv: KeyValue
}

/** Names a version from before the compact revision. Not by its row: that changes when the key does. */
export interface OldVersion extends NamedVersion {
  readonly sub: number
  /** Of its row. */
  readonly bytes: number
}

export interface OldVersions {
  readonly reader: Reader
  /** What is left of the two tables. */
  readonly tables: RowRange[]
}

/** Values come with the versions: few at a time, so that large ones do not fill the memory. */
const VERSIONS_MAX = 64
/** Versions that one page names. */
const NAMES_MAX = 512
const PAGE = { reverse: false, values: true, bytesMax: LIMITS.pageBytesMax }

export const openOldVersions = (reader: Reader): OldVersions => ({
  reader,
  tables:
    reader.compactRevision === 0
      ? []
      : [rowsOfKeys(TABLES.current, reader.range), rowsOfKeys(TABLES.past, reader.range)],
})

/** The next of them, possibly none; null behind the last. One whose key changes meanwhile may be named twice. */
export function* nextOldVersions({ reader, tables }: OldVersions): Step<OldVersion[] | null> {
  const table = tables[0]
  if (table === undefined) return null
  const page = (yield* scanRows(reader.view, [{ rowsMax: NAMES_MAX, ...table, ...PAGE }]))[0]!
  if (page.next === null) tables.shift()
  else tables[0] = { ...table, gte: page.next }
  const found: OldVersion[] = []
  for (const { key, value } of page.rows) {
    const version = versionOf(reader, key, value)
    if (version !== null && version.mod < reader.compactRevision) {
      const [bytes, isPast] = [value.length, key[0] === TABLES.past]
      found.push({ revision: version.mod, sub: version.sub ?? 0, key: version.key, bytes, isPast })
    }
  }
  return found
}

/** The versions that `nextOldVersions` named, in their order. */
export function* loadOldVersions(reader: Reader, named: readonly OldVersion[]): Step<KeyValue[]> {
  return (yield* loadVersions(reader.view, named)).versions
}

/** Null where it cannot be read at the compact revision or later. */
function versionOf(reader: Reader, rowKey: Uint8Array, value: Uint8Array): KeyValue | null {
  const key = unescapeKey(rowKey, 1)?.key
  if (key === undefined) throw new CorruptRecordError(rowKey, 'not an escaped key')
  if (rowKey[0] === TABLES.current) return decodeCurrent(reader.checksum, rowKey, key, value)
  const { kv, until, tombstone } = decodePast(reader.checksum, rowKey, key, value)
  return tombstone || until <= reader.compactRevision ? null : kv
}

export interface Changes {
  readonly reader: Reader
  readonly share: ChangesShare
  /** What is left of the history; null: nothing. */
  rows: RowRange | null
  /** Read from the history, and still without their values. */
  named: NamedChange[]
  /** How many values are loaded next. It follows their size. */
  slice: number
  likely: TableName
  revision: Revision
  /** The next number within `revision`. */
  sub: number
}

/** For one of several readers whose changes are merged. */
export interface ChangesShare {
  readonly has: (key: Uint8Array) => boolean
  /** Of all shards, from 0 to 1. Each reader holds a page, so one with a small part gets small pages. */
  readonly part: number
}

type NamedChange = NamedVersion & { readonly kind: 'put' | 'delete' }

/** From this part on, pages have their full size. */
const FULL_PART = 1 / 16

/** Those after `since`, or all that there are. */
export const openChanges = (
  reader: Reader,
  since: Revision = 0,
  share: ChangesShare = { has: key => rangeContains(reader.range, key), part: 1 },
): Changes => ({
  reader,
  share,
  rows: {
    gte: historyStart(since > 0 ? since + 1 : reader.compactRevision),
    lt: historyStart(reader.revision + 1),
  },
  named: [],
  slice: 1,
  likely: 'current',
  revision: 0,
  sub: 0,
})

/** The next changes, possibly none; null behind the last. */
export function* nextChanges(changes: Changes): Step<NumberedChange[] | null> {
  if (changes.named.length === 0) {
    if (changes.rows === null) return null
    changes.named = yield* nameChanges(changes, changes.rows)
  }
  return yield* loadChanges(changes, changes.named.splice(0, changes.slice))
}

function* nameChanges(changes: Changes, rows: RowRange): Step<NamedChange[]> {
  const { reader, share } = changes
  const rowsMax = Math.max(VERSIONS_MAX, Math.ceil(NAMES_MAX * share.part))
  const page = (yield* scanRows(reader.view, [{ rowsMax, ...rows, ...PAGE }]))[0]!
  changes.rows = page.next === null ? null : { ...rows, gte: page.next }
  const found: NamedChange[] = []
  for (const { key, value } of page.rows) {
    const at = parseHistoryKey(key)
    if (at === null) throw new CorruptRecordError(key, 'not a history row')
    if (!share.has(at.key)) continue
    const { kind } = decodeHistory(reader.checksum, key, value)
    found.push({ kind, key: at.key, revision: at.revision, isPast: false })
  }
  return found
}

function resize(changes: Changes, puts: number, bytes: number): void {
  const scale = Math.min(1, changes.share.part / FULL_PART)
  const wanted = nextSlice(changes.slice, ((bytes / Math.max(1, puts)) * changes.slice) / scale)
  changes.slice = Math.min(wanted, Math.ceil(VERSIONS_MAX * scale))
}

function* loadChanges(changes: Changes, found: readonly NamedChange[]): Step<NumberedChange[]> {
  const puts = found.filter(({ kind }) => kind === 'put')
  const { versions, bytes, likely } = yield* loadVersions(changes.reader.view, puts, changes.likely)
  changes.likely = likely
  if (found.length > 0) resize(changes, puts.length, bytes)
  let next = 0
  return found.map(at => {
    const kv = at.kind === 'put' ? versions[next++]! : deletedVersion(at)
    if (at.revision !== changes.revision) Object.assign(changes, { revision: at.revision, sub: 0 })
    // A number may be missing where what it counted is compacted; a put knows its own.
    const sub = Math.max(changes.sub, kv.sub ?? 0)
    changes.sub = sub + 1
    return { revision: at.revision, sub, kind: at.kind, kv }
  })
}
