import {
  type Checksum,
  isAllKeys,
  isEmptyRange,
  type Revision,
  type StorePage,
  type StoreRow,
  type StoreScan,
  successor,
} from '@kvorum/model'
import { TABLES } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import {
  addVersions,
  type Changes,
  COST,
  inOrder,
  lengthOf,
  rowsOfStretch,
  type Stretch,
  stretchesOf,
  tryPositions,
  wholeStretch,
} from './ownHistory.js'
import { isSharedScan, pageRowsOf, type ShardRows } from './snapshot.js'

/** Reads the rows of one shard page by page, and of other shards' rows as few as it can. */
export interface ShardWalk {
  /** What it reads next. */
  readonly scans: StoreScan[]
  /** For the shard's history rows; null once it has ended, or where there is none. */
  search: Search | null
  /** What it does not read: tables of all shards, in which the shard's rows could be anywhere. */
  shared: StoreScan[]
}

/** In `ahead` the next one is last. */
type Search = Collecting | Trying | Scanning

interface Collecting {
  readonly kind: 'collecting'
  readonly changes: Changes
  /** The memory that they take. */
  bytes: number
}

interface Trying {
  readonly kind: 'trying'
  readonly changes: Changes
  readonly whole: Stretch
  readonly ahead: Revision[]
  readonly missed: Revision[]
}

interface Scanning {
  readonly kind: 'scanning'
  readonly ahead: Stretch[]
}

export interface WalkedPage {
  /** Some may be of other shards, and a history row may come twice. */
  readonly rows: StoreRow[]
  /** What it took to read them, in bytes. */
  readonly cost: number
}

export interface PageSize {
  readonly rowsMax: number
  readonly bytesMax: number
}

/** Of a history row, roughly. */
const ROW_BYTES = 64

/** A shard whose versions take more memory than this reads the whole history instead. */
const SEARCH_BYTES_MAX = 48 * 1024 * 1024

/** Stretches that are read in one fetch. */
const STRETCHES_MAX = 32

/** A walk through exactly these rows. */
export const plainWalk = (scans: readonly StoreScan[]): ShardWalk => ({
  scans: [...scans],
  search: null,
  shared: [],
})

/**
 * `scans`: all rows of the shard. Versions may be missing where the store is damaged, or where an install or a
 * clearing has ended half way.
 */
export function beginWalk(
  { range }: ShardRows,
  scans: readonly StoreScan[],
  hasAllVersions: boolean,
): ShardWalk {
  const own = scans.filter(scan => !isSharedScan(scan))
  const looks = hasAllVersions && !isAllKeys(range) && !isEmptyRange(range)
  return {
    // The revision of a current version is in its value.
    scans: own.map(scan => (looks && scan.gte[0] === TABLES.current ? { ...scan, values: true } : scan)),
    search: looks ? { kind: 'collecting', changes: new Map(), bytes: 0 } : null,
    shared: scans.filter(isSharedScan),
  }
}

export const isWalked = ({ scans, search }: ShardWalk): boolean => scans.length === 0 && search === null

export function* walkOn(walk: ShardWalk, checksum: Checksum, size: PageSize): Step<WalkedPage> {
  const { scans, search } = walk
  if (scans.length > 0) return yield* readScan(walk, checksum, size)
  switch (search?.kind) {
    case 'collecting':
      walk.search = beginTrying(search, yield* wholeStretch())
      return { rows: [], cost: 0 }
    case 'trying':
      return yield* readTried(walk, search, size)
    case 'scanning':
      return yield* readStretches(walk, search, size)
    case undefined:
      return { rows: [], cost: 0 }
  }
}

/** Otherwise the whole history is read, which shards that are cleared together do only once. */
const isWorthIt = (cost: number, whole: Stretch): boolean => 2 * cost <= lengthOf(whole)

function beginTrying({ changes }: Collecting, whole: Stretch): Trying | null {
  const ahead = inOrder(changes.keys()).filter(revision => revision >= whole.first && revision <= whole.last)
  if (!isWorthIt(ahead.length * COST.get, whole)) return null
  return { kind: 'trying', changes, whole, ahead: ahead.reverse(), missed: [] }
}

function* readTried(walk: ShardWalk, search: Trying, { rowsMax }: PageSize): Step<WalkedPage> {
  const { rows, missed } = yield* tryPositions(search.changes, search.ahead.splice(-rowsMax).reverse())
  search.missed.push(...missed)
  if (search.ahead.length === 0) beginScanning(walk, search, Math.min(COST.scan, rowsMax))
  return { rows, cost: bytesOf(rows) + missed.length * COST.get * ROW_BYTES }
}

function beginScanning(walk: ShardWalk, { missed, whole }: Trying, gap: number): void {
  const stretches = stretchesOf(missed, gap)
  const cost = stretches.reduce((sum, stretch) => sum + gap + lengthOf(stretch), 0)
  walk.search = null
  if (!isWorthIt(cost, whole)) return
  walk.shared = walk.shared.filter(({ gte }) => gte[0] !== TABLES.history)
  if (stretches.length > 0) walk.search = { kind: 'scanning', ahead: stretches.reverse() }
}

function* readScan(walk: ShardWalk, checksum: Checksum, { rowsMax, bytesMax }: PageSize): Step<WalkedPage> {
  const next = walk.scans[0]!
  const { pages } = yield { gets: [], scans: [{ ...next, rowsMax: pageRowsOf(next, rowsMax), bytesMax }] }
  const page = pages[0]!
  walk.scans.splice(0, 1, ...restOf(next, page))
  const { search } = walk
  if (search?.kind === 'collecting') {
    search.bytes += addVersions(search.changes, checksum, page.rows) ?? Infinity
    if (search.bytes > SEARCH_BYTES_MAX) walk.search = null
  }
  return { rows: [...page.rows], cost: bytesOf(page.rows) }
}

/** Pages beyond `bytesMax` are read again later: a page has at least one row, however long its key is. */
function* readStretches(
  walk: ShardWalk,
  { ahead }: Scanning,
  { rowsMax, bytesMax }: PageSize,
): Step<WalkedPage> {
  const page = { reverse: false, values: true, rowsMax, bytesMax }
  const scans = takeStretches(ahead, rowsMax).map((stretch): StoreScan => ({
    ...rowsOfStretch(stretch),
    ...page,
  }))
  if (ahead.length === 0) walk.search = null
  const { pages } = yield { gets: [], scans }
  const rows: StoreRow[] = []
  let bytes = 0
  for (const [at, scan] of scans.entries()) {
    if (bytes >= bytesMax) {
      walk.scans.push(scan)
      continue
    }
    rows.push(...pages[at]!.rows)
    bytes += bytesOf(pages[at]!.rows)
    walk.scans.push(...restOf(scan, pages[at]!))
  }
  return { rows, cost: bytes + scans.length * COST.scan * ROW_BYTES }
}

function takeStretches(stretches: Stretch[], revisionsMax: number): Stretch[] {
  const taken: Stretch[] = []
  let revisions = 0
  while (stretches.length > 0 && taken.length < STRETCHES_MAX && revisions < revisionsMax) {
    const stretch = stretches.pop()!
    taken.push(stretch)
    revisions += lengthOf(stretch)
  }
  return taken
}

function restOf(scan: StoreScan, { rows, more }: StorePage): StoreScan[] {
  const last = rows.at(-1)
  return more && last !== undefined ? [{ ...scan, gte: successor(last.key) }] : []
}

const bytesOf = (rows: readonly StoreRow[]): number =>
  rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
