import { type Checksum, EMPTY, type KeyValue, NO_LEASE, type Revision } from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeCurrent, decodePast } from '../rows/record.js'
import { currentKey, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows, type View } from '../rows/view.js'

/** A version, by its key and the revision that wrote it. */
export interface NamedVersion {
  readonly key: Uint8Array
  readonly revision: Revision
  /** It is known to have been replaced. The key's current row, which may be much larger, is then not read. */
  readonly isPast: boolean
}

export interface LoadedVersions {
  readonly versions: KeyValue[]
  /** Of all rows that were read, including newer versions of the same keys. */
  readonly bytes: number
  /** The table to ask first for the versions that follow. */
  readonly likely: TableName
}

export type TableName = 'current' | 'past'

/**
 * Loads versions in the given order. A history row does not say whether its version is still current, and gets are most of the cost
 * of reading history. So the `likely` table is asked first, and the other one only for what is missing.
 */
export function* loadVersions(
  view: View,
  named: readonly NamedVersion[],
  likely: TableName = 'current',
): Step<LoadedVersions> {
  const search: Search = { view, named, found: named.map(() => null), bytes: 0 }
  if (likely === 'past') yield* lookIn(search, PAST)
  const current = yield* lookIn(search, CURRENT)
  // Without a fixed view, a version can move to the past table between two fetches, so that table always comes last.
  yield* lookIn(search, PAST)
  const versions = search.found.map((kv, at) => kv ?? missing(named[at]!))
  const unknown = named.filter(({ isPast }) => !isPast).length
  return { versions, bytes: search.bytes, likely: 2 * current < unknown ? 'past' : 'current' }
}

/** What stands for a deletion among the versions. */
export const deletedVersion = ({ key, revision }: Pick<NamedVersion, 'key' | 'revision'>): KeyValue => ({
  key,
  create: 0,
  mod: revision,
  version: 0,
  value: EMPTY,
  lease: NO_LEASE,
})

interface Search {
  readonly view: View
  readonly named: readonly NamedVersion[]
  readonly found: (KeyValue | null)[]
  bytes: number
}

interface Table {
  readonly mayHave: (version: NamedVersion) => boolean
  readonly rowKeyOf: (version: NamedVersion) => Uint8Array
  /** Null: the row holds something else. */
  readonly decode: (
    checksum: Checksum,
    version: NamedVersion,
    rowKey: Uint8Array,
    row: Uint8Array,
  ) => KeyValue | null
}

const CURRENT: Table = {
  mayHave: ({ isPast }) => !isPast,
  rowKeyOf: ({ key }) => currentKey(key),
  decode: (checksum, { key, revision }, rowKey, row) => {
    const kv = decodeCurrent(checksum, rowKey, key, row)
    return kv.mod === revision ? kv : null
  },
}

const PAST: Table = {
  mayHave: () => true,
  rowKeyOf: ({ key, revision }) => pastKey(key, revision),
  decode: (checksum, { key }, rowKey, row) => {
    const { kv, tombstone } = decodePast(checksum, rowKey, key, row)
    return tombstone ? null : kv
  },
}

/** Asks a table for the versions that have not been found yet. Returns how many it had. */
function* lookIn(search: Search, table: Table): Step<number> {
  const { view, named, found } = search
  const open = [...named.keys()].filter(at => found[at] === null && table.mayHave(named[at]!))
  const rowKeys = open.map(at => table.rowKeyOf(named[at]!))
  const rows = yield* getRows(view, rowKeys)
  open.forEach((at, nth) => {
    const row = rows[nth] ?? null
    if (row === null) return
    search.bytes += row.length
    found[at] = table.decode(view.checksum, named[at]!, rowKeys[nth]!, row)
  })
  return open.filter(at => found[at] !== null).length
}

function missing({ key, revision }: NamedVersion): never {
  throw new CorruptRecordError(pastKey(key, revision), 'history without its version')
}
