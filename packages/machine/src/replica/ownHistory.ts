import {
  type Checksum,
  fromKeyString,
  type Revision,
  type StoreRow,
  type StoreScan,
  toKeyString,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeCurrent, decodePast, HISTORY_OF_PUT } from '../rows/record.js'
import {
  historyKey,
  historyStart,
  parseHistoryKey,
  readDescending,
  type RowRange,
  tableRows,
  TABLES,
  unescapeKey,
} from '../rows/rowKeys.js'
import { SEAL_BYTES } from '../rows/seal.js'
import type { Step } from '../rows/step.js'

/**
 * Finds the history rows of one shard among those of all. A history row is written together with its version, and is removed no later
 * than that. So the versions tell the revision and the key of every row. They do not tell its position in the transaction: the first
 * few are tried, and where the row has none of them, the revision is scanned.
 */

interface Version {
  readonly revision: Revision
  readonly key: string
  /** False also where its value was not read. */
  readonly isPut: boolean
}

/** The versions of each revision; null: there are too many, or their keys are too long, to be tried one by one. */
export type Changes = Map<Revision, Version[] | null>

/** The revisions from `first` to `last`, both inclusive. */
export interface Stretch {
  readonly first: Revision
  last: Revision
}

/** What it takes to read something from LevelDB, in rows of a long scan. */
export const COST = { get: 2, scan: 32 } as const

const POSITIONS_TRIED = 4

const KEY_BYTES_MAX = 256
/** What a version takes in memory beside its key. */
const VERSION_BYTES = 160

/** Adds the versions among these rows, and returns the memory that they take. Null: a row is damaged. */
export function addVersions(changes: Changes, checksum: Checksum, rows: readonly StoreRow[]): number | null {
  let bytes = 0
  for (const row of rows) {
    if (row.key[0] !== TABLES.current && row.key[0] !== TABLES.past) continue
    const version = versionOf(checksum, row)
    if (version === null) return null
    const { revision, key } = version
    const others = changes.get(revision)
    if (others === null) continue
    const isTried = key.length <= KEY_BYTES_MAX && others?.length !== POSITIONS_TRIED
    changes.set(revision, isTried ? [...(others ?? []), version] : null)
    bytes += VERSION_BYTES + (isTried ? key.length : 0)
  }
  return bytes
}

function versionOf(checksum: Checksum, { key: rowKey, value }: StoreRow): Version | null {
  const user = unescapeKey(rowKey, 1)
  if (user === null) return null
  const key = toKeyString(user.key)
  try {
    if (rowKey[0] === TABLES.current)
      return { revision: decodeCurrent(checksum, rowKey, user.key, value).mod, key, isPut: true }
    if (rowKey.length !== user.end + 8) return null
    const isPut = value.length > 0 && !decodePast(checksum, rowKey, user.key, value).tombstone
    return { revision: readDescending(rowKey, user.end), key, isPut }
  } catch (error) {
    if (error instanceof CorruptRecordError) return null
    throw error
  }
}

/** From the oldest revision that any shard has in the history to the newest; all of them where a row is damaged. */
export function* wholeStretch(): Step<Stretch> {
  const page = { ...tableRows(TABLES.history), values: false, rowsMax: 1, bytesMax: 1 }
  const scans = [false, true].map((reverse): StoreScan => ({ ...page, reverse }))
  const { pages } = yield { gets: [], scans }
  const [oldest, newest] = pages.map(({ rows }) => rows[0]?.key)
  if (oldest === undefined || newest === undefined) return { first: 1, last: 0 }
  return {
    first: parseHistoryKey(oldest)?.revision ?? 0,
    last: parseHistoryKey(newest)?.revision ?? Number.MAX_SAFE_INTEGER - 1,
  }
}

/** The history rows of these revisions, and the revisions of which some were not found. */
export function* tryPositions(
  changes: Changes,
  revisions: readonly Revision[],
): Step<{ rows: StoreRow[]; missed: Revision[] }> {
  const rows: StoreRow[] = []
  let wanted = revisions.flatMap(revision => changes.get(revision) ?? [])
  for (let position = 0; position < POSITIONS_TRIED && wanted.length > 0; position++) {
    const gets = wanted.map(({ revision, key }) => historyKey(revision, position, fromKeyString(key)))
    const { values } = yield { gets, scans: [] }
    for (const [at, value] of values.entries()) if (value !== null) rows.push({ key: gets[at]!, value })
    wanted = wanted.filter((version, at) => !isRowOf(version, values[at] ?? null))
  }
  const untried = revisions.filter(revision => changes.get(revision) === null)
  return { rows, missed: [...untried, ...wanted.map(({ revision }) => revision)] }
}

/** In what an older release has restored from etcd, a revision may delete a key and then put it again. */
const isRowOf = ({ isPut }: Version, row: Uint8Array | null): boolean =>
  row !== null && (!isPut || row[SEAL_BYTES] === HISTORY_OF_PUT)

export const inOrder = (revisions: Iterable<Revision>): Revision[] => [...Float64Array.from(revisions).sort()]

/** In order. Revisions that are at most `gap` apart are in one stretch. */
export function stretchesOf(revisions: readonly Revision[], gap: number): Stretch[] {
  const stretches: Stretch[] = []
  for (const revision of inOrder(revisions)) {
    const open = stretches.at(-1)
    if (open !== undefined && revision - open.last <= gap) open.last = revision
    else stretches.push({ first: revision, last: revision })
  }
  return stretches
}

export const lengthOf = ({ first, last }: Stretch): number => last - first + 1

export const rowsOfStretch = ({ first, last }: Stretch): RowRange => ({
  gte: historyStart(first),
  lt: historyStart(last + 1),
})
