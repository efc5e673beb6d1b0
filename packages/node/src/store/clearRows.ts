import {
  compareBytes,
  META_GROUP,
  successor,
  type GroupId,
  type KeyRange,
  type StoreAnswer,
  type StoreNeed,
  type StorePage,
  type StoreScan,
} from '@kvorum/model'
import { clearScans, inAnySnapshot, isSharedScan, overlayPut, pageRowsOf } from '@kvorum/machine'
import type { Turn } from '../state/state.js'
import { runTask } from './tasks.js'

/** Rows of one shard, or of one that was, to be deleted page by page. */
export interface Clearing {
  readonly group: GroupId
  readonly range: KeyRange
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
 * History rows and attachments of all shards lie together, so the node has one pass over them. Who joins it half way sees the
 * first half afterwards.
 */
export function clearRows(turn: Turn, clearing: Clearing): void {
  const scans = clearScans(clearing)
  const joinShared = (later: Turn): void => {
    const pass = later.state.sharedClearing
    if (pass.push({ clearing, scans: scans.filter(isSharedScan) }) === 1) goOn(later, pass)
  }
  const own = scans.filter(scan => !isSharedScan(scan))
  goOn(turn, [{ clearing: { ...clearing, done: joinShared }, scans: own }])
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
  runTask(turn, {
    group: META_GROUP,
    // No group can end it for the others: each says itself whether it goes on.
    groups: [],
    view: null,
    step: readPage(scan, turn.state.options.limits.pageRowsMax),
    done: (later, { rows, more }) => {
      const wanted = readers.filter(({ clearing }) => clearing.goesOn())
      const shards = wanted.map(({ clearing }) => clearing)
      for (const { key } of rows)
        if (inAnySnapshot(shards, key)) overlayPut(later.state.overlay, { key, value: null })
      const end = more ? successor(rows.at(-1)!.key) : scan.lt
      for (const reader of wanted) {
        reader.scans = reader.scans.flatMap(unseen => without(unseen, scan.gte, end))
        reader.clearing.cleared(later)
      }
      goOn(later, pass)
    },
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
