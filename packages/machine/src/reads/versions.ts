import { EMPTY, type KeyValue, LIMITS, NO_LEASE, rangeContains, type Revision } from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeCurrent, decodeHistory, decodePast } from '../rows/record.js'
import {
  currentKey,
  historyStart,
  type HistoryKey,
  parseHistoryKey,
  pastKey,
  type RowRange,
  rowsOfKeys,
  TABLES,
  unescapeKey,
} from '../rows/rowKeys.js'
import { nextSlice } from '../rows/slices.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows } from '../rows/view.js'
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
export interface OldVersion {
  readonly revision: Revision
  readonly sub: number
  readonly key: Uint8Array
  /** Of its row. */
  readonly bytes: number
  /** It had been replaced when it was named. The key's current row is then not read: it may be much larger. */
  readonly isPast: boolean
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
  const first = yield* versionsIn(
    reader,
    named.map(({ key, revision, isPast }) => (isPast ? pastKey(key, revision) : currentKey(key))),
  )
  const isFound = ({ revision }: OldVersion, i: number): boolean => first[i]?.mod === revision
  const replaced = named.filter((old, i) => !isFound(old, i))
  const past = yield* versionsIn(
    reader,
    replaced.map(({ key, revision }) => pastKey(key, revision)),
  )
  let next = 0
  return named.map((old, i) => {
    const version = (isFound(old, i) ? first[i] : past[next++]) ?? null
    if (version === null) throw new CorruptRecordError(pastKey(old.key, old.revision), 'the version is gone')
    return version
  })
}

function* versionsIn(reader: Reader, rows: readonly Uint8Array[]): Step<(KeyValue | null)[]> {
  const values = yield* getRows(reader.view, rows)
  return values.map((value, i) => (value === null ? null : versionOf(reader, rows[i]!, value)))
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

type NamedChange = HistoryKey & { readonly kind: 'put' | 'delete' }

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
    if (share.has(at.key)) found.push({ kind: decodeHistory(reader.checksum, key, value).kind, ...at })
  }
  return found
}

function resize(changes: Changes, puts: number, rows: readonly (Uint8Array | null)[]): void {
  const scale = Math.min(1, changes.share.part / FULL_PART)
  const bytes = rows.reduce((sum, row) => sum + (row?.length ?? 0), 0)
  const wanted = nextSlice(changes.slice, ((bytes / Math.max(1, puts)) * changes.slice) / scale)
  changes.slice = Math.min(wanted, Math.ceil(VERSIONS_MAX * scale))
}

function* loadChanges(changes: Changes, found: readonly NamedChange[]): Step<NumberedChange[]> {
  const { reader } = changes
  const puts = found.filter(({ kind }) => kind === 'put')
  const versions = yield* getRows(
    reader.view,
    puts.flatMap(({ key, revision }) => [currentKey(key), pastKey(key, revision)]),
  )
  if (found.length > 0) resize(changes, puts.length, versions)
  let next = 0
  return found.map(at => {
    const kv = at.kind === 'put' ? putAt(reader, at, versions[next++]!, versions[next++]!) : deletionAt(at)
    if (at.revision !== changes.revision) Object.assign(changes, { revision: at.revision, sub: 0 })
    // A number may be missing where what it counted is compacted; a put knows its own.
    const sub = Math.max(changes.sub, kv.sub ?? 0)
    changes.sub = sub + 1
    return { revision: at.revision, sub, kind: at.kind, kv }
  })
}

function putAt(
  reader: Reader,
  { key, revision }: HistoryKey,
  current: Uint8Array | null,
  past: Uint8Array | null,
): KeyValue {
  if (current !== null) {
    const kv = decodeCurrent(reader.checksum, currentKey(key), key, current)
    if (kv.mod === revision) return kv
  }
  const rowKey = pastKey(key, revision)
  if (past === null) throw new CorruptRecordError(rowKey, 'history without its version')
  return decodePast(reader.checksum, rowKey, key, past).kv
}

const deletionAt = ({ key, revision }: HistoryKey): KeyValue => ({
  key,
  create: 0,
  mod: revision,
  version: 0,
  value: EMPTY,
  lease: NO_LEASE,
})
