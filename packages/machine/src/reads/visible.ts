import {
  assert,
  compareBytes,
  isEmptyRange,
  isPoint,
  type KeyRange,
  type KeyValue,
  LIMITS,
  type Revision,
  type StoreRow,
  type StoreScan,
  successor,
  toKeyString,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import type { MergedPage } from '../rows/mergePage.js'
import { decodeCurrent, decodePast, type PastRecord, versionIn } from '../rows/record.js'
import { currentKey, pastKey, rowsOfKeys, TABLES, unescapeKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { aheadGet, getRows, scanRows, type View } from '../rows/view.js'
import { laterChanges, type LaterChanges, pageEndFor, takeReplaced } from './laterChanges.js'

/** Keys without values are small: counting takes larger pages. */
const COUNT_ROWS_MAX = 32 * LIMITS.pageRowsMax

const mustAskPast = (view: View, revision: Revision): boolean => revision < view.revision || view.past()

/** The version of one key that is visible at `revision`; null: there is none. */
export function* lookup(view: View, key: Uint8Array, revision: Revision): Step<KeyValue | null> {
  const known = lookupNow(view, key, revision)
  return known === undefined ? ((yield* lookupMany(view, [key], revision))[0] ?? null) : known
}

/** The same without a generator, which costs more than the lookup. Undefined: the store has to be asked. */
export function lookupNow(view: View, key: Uint8Array, revision: Revision): KeyValue | null | undefined {
  if (mustAskPast(view, revision)) return undefined
  const rowKey = currentKey(key)
  const inMemory = view.lookup(rowKey)
  if (inMemory !== undefined)
    return inMemory === null ? null : unlessLater(versionIn(inMemory, key), revision)
  const row = aheadGet(view.ahead, rowKey)
  return row === undefined ? undefined : decodeCurrentAt(view, rowKey, key, row, revision)
}

/** `lookup` for several keys, in their order, with one fetch. */
export function* lookupMany(
  view: View,
  keys: readonly Uint8Array[],
  revision: Revision,
): Step<(KeyValue | null)[]> {
  const rowKeys = keys.map(currentKey)
  const rows = yield* getRows(view, rowKeys)
  const found = rows.map((row, i) => decodeCurrentAt(view, rowKeys[i]!, keys[i]!, row, revision))
  if (!mustAskPast(view, revision)) return found
  for (let i = 0; i < keys.length; i++) {
    if (found[i] === null) found[i] = yield* lookupPast(view, keys[i]!, revision)
  }
  return found
}

function decodeCurrentAt(
  view: View,
  rowKey: Uint8Array,
  key: Uint8Array,
  row: Uint8Array | null,
  revision: Revision,
): KeyValue | null {
  return row === null ? null : unlessLater(decodeCurrent(view.checksum, rowKey, key, row), revision)
}

const unlessLater = (kv: KeyValue, revision: Revision): KeyValue | null => (kv.mod <= revision ? kv : null)

/** Versions of a key are stored newest first, so the first at or below `revision` is the only candidate. */
function* lookupPast(view: View, key: Uint8Array, revision: Revision): Step<KeyValue | null> {
  const gte = pastKey(key, revision)
  const lt = rowsOfKeys(TABLES.past, { start: key, end: Buffer.concat([key, Buffer.from([0])]) }).lt
  let from = gte
  for (;;) {
    const scan = { gte: from, lt, reverse: false, values: true, rowsMax: 1, bytesMax: LIMITS.pageBytesMax }
    const page = (yield* scanRows(view, [scan]))[0]!
    const row = page.rows[0]
    if (row !== undefined) {
      const past = decodePast(view.checksum, row.key, key, row.value)
      return visibleAt(past, revision) ? past.kv : null
    }
    if (page.next === null) return null
    from = page.next
  }
}

export const visibleAt = (past: PastRecord, revision: Revision): boolean =>
  !past.tombstone && past.kv.mod <= revision && revision < past.until

/**
 * Walks the keys of a range that exist at one revision, in order. Without history to ask it is one scan of the
 * current table. Otherwise the current and the past table are walked side by side, each page of both from one
 * fetch: a version that moves from one to the other between two pages has moved behind the cursor. A long walk
 * at a recent revision scans only the current table, and corrects it by the later changes.
 */
export interface KeyCursor {
  readonly range: KeyRange
  readonly revision: Revision
  readonly reverse: boolean
  /** The range is one key, which is looked up: that is cheaper than a scan. */
  readonly point: boolean
  current: StoreScan | null
  past: StoreScan | null
  older: OlderWay
  done: boolean
}

/** How a walk finds older versions. Most ranges end with their first page, so the choice is made before the second. */
type OlderWay =
  | { readonly by: 'firstPage' }
  | { readonly by: 'secondPage'; readonly rest: KeyRange }
  | { readonly by: 'corrections'; readonly later: LaterChanges }
  | { readonly by: 'bothTables' }
  | { readonly by: 'currentOnly' }

const FIRST_PAGE: OlderWay = { by: 'firstPage' }
const BOTH: OlderWay = { by: 'bothTables' }
const CURRENT_ONLY: OlderWay = { by: 'currentOnly' }

/** `reverse` walks only where no history is asked; see `canWalkBack`. */
export function openCursor(range: KeyRange, revision: Revision, reverse = false): KeyCursor {
  const done = isEmptyRange(range)
  return {
    range,
    revision,
    reverse,
    point: isPoint(range),
    current: done ? null : firstScan(TABLES.current, range, reverse),
    past: done ? null : firstScan(TABLES.past, range, false),
    older: FIRST_PAGE,
    done,
  }
}

/** For checks of a whole shard, which must see what is on disk, and should not push out of the cache what clients read. */
export function openUncached(range: KeyRange, revision: Revision): KeyCursor {
  const cursor = openCursor(range, revision)
  bypassCache(cursor)
  return cursor
}

export function bypassCache(cursor: KeyCursor): void {
  cursor.current &&= { ...cursor.current, cached: false }
}

/**
 * For a command that changes only keys that the walk has passed. If it does not need the past table now, it never will, although
 * the view says so once the command is long.
 */
export function stayAheadOfWrites(view: View, cursor: KeyCursor): void {
  if (!mustAskPast(view, cursor.revision)) cursor.older = CURRENT_ONLY
}

/** For a walk that is known to be long: larger steps, of `bytes` each. */
export function takeLongSteps(cursor: KeyCursor, bytes: number): void {
  const step = { rowsMax: LONG_STEP_ROWS, bytesMax: Math.min(bytes, LIMITS.answerPageBytes) }
  if (cursor.current !== null) cursor.current = { ...cursor.current, ...step }
  if (cursor.past !== null) cursor.past = { ...cursor.past, ...step }
}
const LONG_STEP_ROWS = 4 * LIMITS.pageRowsMax

/** For a walk that probably ends after so many keys. Only its first page is short. */
export function takeShortStep(cursor: KeyCursor, keys: number): void {
  if (cursor.current !== null && keys < cursor.current.rowsMax)
    cursor.current = { ...cursor.current, rowsMax: Math.max(keys, SHORT_STEP_ROWS_MIN) }
}
const SHORT_STEP_ROWS_MIN = 16

export const canWalkBack = (view: View, revision: Revision): boolean => !mustAskPast(view, revision)

/** The first page that a walk over the range asks for when there is no history to ask. */
export function firstScan(table: number, range: KeyRange, reverse: boolean): StoreScan {
  const { gte, lt } = rowsOfKeys(table, range)
  return {
    gte,
    lt,
    reverse,
    values: true,
    rowsMax: LIMITS.pageRowsMax,
    bytesMax: LIMITS.pageBytesMax,
    cached: table === TABLES.current,
  }
}

function* onlyKey(view: View, cursor: KeyCursor): Step<KeyValue[]> {
  cursor.done = true
  const kv = yield* lookup(view, cursor.range.start, cursor.revision)
  return kv === null ? [] : [kv]
}

/** The next versions, possibly none; null behind the last. */
export function* nextPage(view: View, cursor: KeyCursor): Step<KeyValue[] | null> {
  if (cursor.done) return null
  if (cursor.point) return yield* onlyKey(view, cursor)
  if (cursor.older !== CURRENT_ONLY && mustAskPast(view, cursor.revision))
    return yield* nextOlder(view, cursor)
  const page = (yield* scanRows(view, [cursor.current!]))[0]!
  passCurrent(cursor, page.next)
  return currentAt(view, page.rows, cursor.revision)
}

function currentAt(view: View, rows: readonly StoreRow[], revision: Revision): KeyValue[] {
  const found: KeyValue[] = []
  for (const row of rows) {
    const kv = decodeCurrent(view.checksum, row.key, userKey(row.key), row.value)
    if (kv.mod <= revision) found.push(kv)
  }
  return found
}

function* nextOlder(view: View, cursor: KeyCursor): Step<KeyValue[]> {
  if (view.past()) cursor.older = BOTH
  if (cursor.older.by === 'secondPage') yield* chooseWay(view, cursor, cursor.older.rest)
  if (cursor.older.by === 'corrections') return yield* nextCorrected(view, cursor, cursor.older.later)
  const found = yield* nextOfBoth(view, cursor)
  if (cursor.older.by === 'firstPage') {
    const { start, end } = cursor.range
    const last = found.at(-1)
    cursor.older = {
      by: 'secondPage',
      rest: { start: last === undefined ? start : successor(last.key), end },
    }
  }
  return found
}

function* chooseWay(view: View, cursor: KeyCursor, rest: KeyRange): Step<void> {
  const later = isEmptyRange(rest) ? null : yield* laterChanges(view, rest, cursor.revision)
  cursor.older = later === null ? BOTH : { by: 'corrections', later }
  if (later === null) return
  const size = (cursor.current ?? cursor.past)!
  cursor.current = { ...size, ...rowsOfKeys(TABLES.current, rest) }
  cursor.past = { ...size, ...rowsOfKeys(TABLES.past, rest) }
}

function* nextCorrected(view: View, cursor: KeyCursor, later: LaterChanges): Step<KeyValue[]> {
  const scan = cursor.current!
  const end = pageEndFor(later)
  const page = (yield* scanRows(view, [{ ...scan, lt: end ?? scan.lt }]))[0]!
  const next = page.next ?? end
  passCurrent(cursor, next)
  const found = currentAt(view, page.rows, cursor.revision)
  const replaced = yield* takeReplaced(view, later, next)
  return replaced.length === 0 ? found : [...found, ...replaced].sort((a, b) => compareBytes(a.key, b.key))
}

function continueAt(scan: StoreScan, next: Uint8Array | null): StoreScan | null {
  if (next === null) return null
  const rowsMax = Math.max(scan.rowsMax, LIMITS.pageRowsMax)
  return scan.reverse ? { ...scan, rowsMax, lt: next } : { ...scan, rowsMax, gte: next }
}

/**
 * After a page of the current table alone. The past cursor goes with it, behind all versions of the last key:
 * the command may be about to move one of them there, and must not meet it again when it begins to ask history.
 */
function passCurrent(cursor: KeyCursor, next: Uint8Array | null): void {
  cursor.current = continueAt(cursor.current!, next)
  cursor.done = next === null
  if (next === null || cursor.reverse) return
  cursor.past = { ...cursor.past!, gte: pastBehind(next) }
}

/** Where the past table goes on after the keys that a scan of the current table has passed. */
function pastBehind(next: Uint8Array): Uint8Array {
  const gte = Buffer.concat([next.subarray(0, next.length - 1), AFTER_ALL_VERSIONS])
  gte[0] = TABLES.past
  return gte
}

/**
 * For a walk whose pages show different moments. `pagesOfBoth` skips the stretches of the past table that are empty, but a
 * write may yet move a version there that the scan of the current table has not reached.
 */
export function holdPastBack(cursor: KeyCursor): void {
  if (cursor.current === null) return
  const gte = pastBehind(cursor.current.gte)
  if (cursor.past === null || compareBytes(gte, cursor.past.gte) < 0)
    cursor.past = { ...firstScan(TABLES.past, cursor.range, false), gte }
}

/** Greater than any descending revision. A continued scan starts at a row's key and one zero byte. */
const AFTER_ALL_VERSIONS = Buffer.alloc(9, 0xff)

function userKey(rowKey: Uint8Array): Uint8Array {
  const user = unescapeKey(rowKey, 1)
  if (user === null) throw new CorruptRecordError(rowKey, 'not an escaped key')
  return user.key
}

function* nextOfBoth(view: View, cursor: KeyCursor): Step<KeyValue[]> {
  assert(!cursor.reverse, () => 'history is only walked forward')
  const { current, past } = yield* pagesOfBoth(view, cursor)
  const found: KeyValue[] = []
  const fromPast = past.map(row => decodePast(view.checksum, row.key, userKey(row.key), row.value))
  if (fromPast.length > 0) skipVersions(cursor, fromPast.at(-1)!.kv)
  let p = 0
  const takePast = (before: Uint8Array | null): void => {
    for (; p < fromPast.length; p++) {
      const record = fromPast[p]!
      if (before !== null && compareBytes(record.kv.key, before) >= 0) return
      if (visibleAt(record, cursor.revision)) found.push(record.kv)
    }
  }
  for (const row of current) {
    const kv = decodeCurrent(view.checksum, row.key, userKey(row.key), row.value)
    if (kv.mod > cursor.revision) continue
    takePast(kv.key)
    found.push(kv)
  }
  takePast(null)
  return found
}

/**
 * The page has ended at this version, and its key may have a million more. Only the first at or below the revision can be
 * visible: the walk goes on there, or at the next key if it has passed it.
 */
function skipVersions(cursor: KeyCursor, { key, mod }: KeyValue): void {
  const { past, revision } = cursor
  const gte = mod > revision ? pastKey(key, revision) : successor(pastKey(key, 0))
  if (past !== null && compareBytes(gte, past.gte) > 0) cursor.past = { ...past, gte }
}

/** The rows of both tables of which it is known that nothing that sorts before them is still to come. */
export function* pagesOfBoth(
  view: View,
  cursor: KeyCursor,
): Step<{ current: readonly StoreRow[]; past: readonly StoreRow[] }> {
  const scans = [cursor.current, cursor.past].filter(scan => scan !== null)
  const pages = yield* scanRows(view, scans)
  const none: MergedPage = { rows: [], next: null }
  const currentPage = cursor.current === null ? none : pages[0]!
  const pastPage = cursor.past === null ? none : pages[pages.length - 1]!
  const currentEnd = currentPage.next?.subarray(1) ?? null
  const pastEnd = pastPage.next?.subarray(1) ?? null
  const current = takeWhile(
    currentPage.rows,
    row => pastEnd === null || compareBytes(row.key.subarray(1), pastEnd) <= 0,
  )
  const past = takeWhile(
    pastPage.rows,
    row => currentEnd === null || compareBytes(row.key.subarray(1, row.key.length - 8), currentEnd) < 0,
  )
  cursor.current = advance(cursor.current, currentPage, current.length)
  cursor.past = advance(cursor.past, pastPage, past.length)
  cursor.done = cursor.current === null && cursor.past === null
  return { current, past }
}

function takeWhile(rows: readonly StoreRow[], holds: (row: StoreRow) => boolean): readonly StoreRow[] {
  const end = rows.findIndex(row => !holds(row))
  return end === -1 ? rows : rows.slice(0, end)
}

function advance(scan: StoreScan | null, page: MergedPage, taken: number): StoreScan | null {
  if (scan === null) return null
  const left = page.rows[taken]
  return continueAt(scan, left === undefined ? page.next : left.key)
}

/** How many keys of the range exist at the cursor's revision, from where it stands. */
export function* countRest(view: View, cursor: KeyCursor): Step<number> {
  let count = 0
  while (!cursor.done) {
    if (cursor.point) return (yield* onlyKey(view, cursor)).length
    if (count >= LIMITS.cachedCountKeysMax) bypassCache(cursor)
    if (!mustAskPast(view, cursor.revision)) count += (yield* nextRowKeys(view, cursor)).length
    else if (cursor.older.by !== 'corrections') count += (yield* nextOlder(view, cursor)).length
    else return count + (yield* countCorrected(view, cursor, cursor.older.later))
  }
  return count
}

function* nextRowKeys(view: View, cursor: KeyCursor): Step<readonly StoreRow[]> {
  const page = (yield* scanRows(view, [{ ...cursor.current!, values: false, rowsMax: COUNT_ROWS_MAX }]))[0]!
  passCurrent(cursor, page.next)
  return page.rows
}

function* countCorrected(view: View, cursor: KeyCursor, { rows, replaced }: LaterChanges): Step<number> {
  let count = replaced.length
  while (!cursor.done) {
    if (count >= LIMITS.cachedCountKeysMax) bypassCache(cursor)
    for (const { key } of yield* nextRowKeys(view, cursor)) if (!rows.has(toKeyString(key))) count++
  }
  return count
}
