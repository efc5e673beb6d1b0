import {
  compareBytes,
  LIMITS,
  META_GROUP,
  successor,
  type GroupId,
  type KeyRange,
  type StoreAnswer,
  type StoreNeed,
  type StorePage,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'
import {
  beginWalk,
  clearScans,
  inAnySnapshot,
  isWalked,
  overlayPut,
  pageRowsOf,
  walkOn,
  type ShardWalk,
} from '@kvorum/machine'
import type { Turn } from '../state/state.js'
import { runTask, whenRoom, type Work } from './tasks.js'

/** Rows of one shard, or of one that was, to be deleted page by page. */
export interface Clearing {
  readonly group: GroupId
  readonly range: KeyRange
  /** No version is missing among them. Then the versions tell where the shard's history rows are. */
  readonly hasAllVersions: boolean
  /** False ends it: whoever wanted it does not any more. */
  readonly goesOn: () => boolean
  /** A page was deleted. */
  readonly cleared: (turn: Turn) => void
  readonly done: (turn: Turn) => void
}

/** Clearings that go through the store together. The first one chooses each page, and all look for their rows on it. */
export type ClearingPass = Progress[]

interface Progress {
  readonly clearing: Clearing
  /** What it has not seen yet. */
  scans: readonly StoreScan[]
}

/**
 * Deletes all rows of the shard but the marks that speak of this store. Rows are found as the store lists them: what
 * is in front of it has to be in it first.
 *
 * History rows and attachments of all shards lie together, so the node has one pass over them for all that the shard cannot find
 * by itself. Who joins it half way sees the first half afterwards.
 */
export function clearRows(turn: Turn, clearing: Clearing): void {
  clearOwn(turn, clearing, beginWalk(clearing, clearScans(clearing), clearing.hasAllVersions))
}

function clearOwn(turn: Turn, clearing: Clearing, walk: ShardWalk): void {
  if (!clearing.goesOn()) return
  const { sharedClearing: pass, options } = turn.state
  if (isWalked(walk)) {
    if (pass.push({ clearing, scans: walk.shared }) === 1) goOn(turn, pass)
    return
  }
  const size = { rowsMax: options.limits.snapshotPageRowsMax, bytesMax: LIMITS.pageBytesMax }
  read(turn, walkOn(walk, options.checksum, size), (later, { rows }) => {
    if (!clearing.goesOn()) return
    deleteRows(later, [clearing], rows)
    clearOwn(later, clearing, walk)
  })
}

/** Ends those that have seen everything, and reads the next page for the others. */
function goOn(turn: Turn, pass: ClearingPass): void {
  const wanted = pass.splice(0).filter(({ clearing }) => clearing.goesOn())
  const readers = wanted.filter(({ scans }) => scans.length > 0)
  pass.push(...readers)
  if (readers.length > 0) clearPage(turn, pass, readers)
  for (const { clearing, scans } of wanted) if (scans.length === 0) clearing.done(turn)
}

/** Only for those that were there when it was ordered: the rows of a later one may not have been in the store. */
function clearPage(turn: Turn, pass: ClearingPass, readers: readonly Progress[]): void {
  const scan = readers[0]!.scans[0]!
  read(turn, readPage(scan, turn.state.options.limits.snapshotPageRowsMax), (later, { rows, more }) => {
    const wanted = readers.filter(({ clearing }) => clearing.goesOn())
    const end = more ? successor(rows.at(-1)!.key) : scan.lt
    for (const reader of wanted) reader.scans = reader.scans.flatMap(unseen => without(unseen, scan.gte, end))
    deleteRows(
      later,
      wanted.map(({ clearing }) => clearing),
      rows,
    )
    goOn(later, pass)
  })
}

function deleteRows(turn: Turn, clearings: readonly Clearing[], rows: readonly StoreRow[]): void {
  for (const { key } of rows)
    if (inAnySnapshot(clearings, key)) overlayPut(turn.state.overlay, { key, value: null })
  for (const clearing of clearings) clearing.cleared(turn)
}

/** `done` may delete a page of rows. */
function read<Value>(turn: Turn, step: Work<Value>['step'], done: Work<Value>['done']): void {
  // No group can end it for the others: each says itself whether it goes on.
  runTask(turn, {
    group: META_GROUP,
    groups: [],
    view: null,
    step,
    done: (later, page) => whenRoom(later, roomy => done(roomy, page)),
    failed: () => undefined,
    holdsLayers: true,
  })
}

/** What is left of a scan when the rows from `gte` up to `lt` have been seen. */
function without(scan: StoreScan, gte: Uint8Array, lt: Uint8Array): StoreScan[] {
  const before = compareBytes(scan.lt, gte) <= 0 ? scan : { ...scan, lt: gte }
  const behind = compareBytes(lt, scan.gte) <= 0 ? scan : { ...scan, gte: lt }
  return [before, behind].filter(part => compareBytes(part.gte, part.lt) < 0)
}

function* readPage(scan: StoreScan, rowsMax: number): Generator<StoreNeed, StorePage, StoreAnswer> {
  const { pages } = yield {
    gets: [],
    scans: [{ ...scan, values: false, rowsMax: pageRowsOf(scan, rowsMax) }],
  }
  return pages[0]!
}
