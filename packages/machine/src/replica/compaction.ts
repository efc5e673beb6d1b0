import { compareBytes, EMPTY, LIMITS, type Revision } from '@kvorum/model'
import { createReader } from '../reads/reader.js'
import { CorruptRecordError } from '../rows/corrupt.js'
import { type Overlay, overlayPut, overlaySnapshot } from '../rows/overlay.js'
import { decodeHistory, type HistoryRecord } from '../rows/record.js'
import { historyStart, parseHistoryKey, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { scanRows } from '../rows/view.js'
import { purgeRow } from '../state/groupRows.js'
import type { Machine } from '../state/machine.js'
import { versionCharge } from '../state/quota.js'
import { historyByShard, historyPageRows, type HistoryRow } from './sharedHistory.js'

/**
 * Removes one page of what nobody can read since the last compaction, and returns the shards that wrote rows for it. One page
 * at a time for all shards of a store: their history rows lie together, and are read once for all of them. The shard that is
 * furthest behind chooses the page, so the others wait for it, and then go on with it.
 *
 * Not part of the replicated state: replicas do it at their own pace, and nothing that is visible at or above the compact
 * revision R depends on it.
 *
 * The history rows say what to remove, no version has to be read:
 *
 *     a change at revision <= R    the version it replaced ended at or below R
 *     a change at revision <  R    its history row, and if it was a deletion its tombstone
 *     a change at revision =  R    stays: a watch may begin at R
 *
 * What is over is counted, each version once: the total decides how much of the quota is free again. Deletions at R
 * count with R although their rows stay: whoever deletes everything at once has room again, without a further write.
 *
 * `upTo`: an earlier compact revision of the shard, to be taken as R while somebody still reads what came after it.
 * `rowsWanted`: makes the page longer than usual, up to a limit.
 */
export function* compactPhysically(
  machines: readonly Machine[],
  overlay: Overlay,
  upTo: (machine: Machine) => Revision = machine => machine.compactRevision,
  rowsWanted = 0,
): Step<Machine[]> {
  const begun = machines
    .filter(machine => beginPage(machine, upTo(machine)))
    .map(machine => ({ machine, from: machine.purge.cursor }))
  if (begun.length === 0) return []
  const { view } = createReader(begun[0]!.machine, overlaySnapshot(overlay))
  const gte = begun.map(({ from }) => from).reduce(lesser)
  const lt = historyStart(Math.max(...begun.map(({ machine }) => machine.purge.target)) + 1)
  const size = { rowsMax: historyPageRows(begun.length, rowsWanted), bytesMax: LIMITS.pageBytesMax }
  const page = (yield* scanRows(view, [{ gte, lt, reverse: false, values: true, ...size }]))[0]!
  // With another cursor a merge has begun anew, for the keys of both shards.
  const shards = begun
    .filter(({ machine, from }) => machine.purge.cursor === from)
    .map(({ machine }) => machine)
  const rows = historyByShard(shards, page.rows)
  return shards.filter(machine => removePage(machine, overlay, rows.get(machine) ?? [], page.next ?? lt))
}

export const lesser = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareBytes(a, b) <= 0 ? a : b)

/** `rows`: all that the shard has on a page which ends at `pageEnd`. False: nothing was written. */
function removePage(
  machine: Machine,
  overlay: Overlay,
  rows: readonly HistoryRow[],
  pageEnd: Uint8Array,
): boolean {
  // A split may have begun the count anew while the page was fetched.
  const { target, cursor, counted, freed } = machine.purge
  if (compareBytes(pageEnd, cursor) <= 0) return false
  const end = historyStart(target + 1)
  const seen = lesser(end, pageEnd)
  const due = rows.filter(({ row, at }) => at.revision <= target && compareBytes(row.key, cursor) >= 0)
  machine.purge = {
    target,
    cursor: seen === end ? EMPTY : seen,
    counted: compareBytes(seen, counted) > 0 ? seen : counted,
    freed: due.reduce((sum, row) => sum + removeChange(machine, overlay, row), freed),
  }
  // After a restart, pages with only other shards' rows are simply read again.
  if (due.length === 0 && seen !== end) return false
  overlayPut(overlay, purgeRow(machine, machine.purge))
  return true
}

/** Returns the bytes that it frees, unless they have been counted. */
function removeChange(machine: Machine, overlay: Overlay, { row, at }: HistoryRow): number {
  const { target, counted } = machine.purge
  const change = decodeHistory(machine.checksum, row.key, row.value)
  const { kind, prev } = change
  const removeVersion = (revision: Revision): void => {
    overlayPut(overlay, { key: pastKey(at.key, revision), value: null })
    machine.counts.compactedVersions++
  }
  if (prev !== 0) removeVersion(prev)
  if (at.revision < target) {
    if (kind === 'delete') removeVersion(at.revision)
    overlayPut(overlay, { key: row.key, value: null })
  }
  return compareBytes(row.key, counted) < 0 ? 0 : freedBy(change, at.key)
}

/** The bytes that a change of the key frees once it is compacted. */
export const freedBy = ({ kind, prevBytes }: HistoryRecord, key: Uint8Array): number =>
  prevBytes + (kind === 'delete' ? versionCharge(key.length, 0) : 0)

/** What `freed` comes to when all that is compacted has been removed. Removes nothing; for a shard with all keys. */
export function* freedAtLast({ checksum, compactRevision, purge }: Machine): Step<number> {
  const page = { reverse: false, values: true, rowsMax: LIMITS.pageRowsMax, bytesMax: LIMITS.pageBytesMax }
  const lt = historyStart(compactRevision + 1)
  let { freed } = purge
  let gte = purge.counted.length > 0 ? purge.counted : historyStart(0)
  while (compareBytes(gte, lt) < 0) {
    const { rows, more } = (yield { gets: [], scans: [{ ...page, gte, lt }] }).pages[0]!
    for (const { key, value } of rows) {
      const at = parseHistoryKey(key)
      if (at === null) throw new CorruptRecordError(key, 'not a history row')
      freed += freedBy(decodeHistory(checksum, key, value), at.key)
    }
    if (!more) break
    gte = Buffer.concat([rows.at(-1)!.key, Buffer.of(0)])
  }
  return freed
}

/** What the group has to be told once all replicas could know it: the freed bytes of a finished compaction. */
export function reclaimable(machine: Machine): { revision: Revision; bytes: number } | null {
  const { compactRevision, reclaimed, purge } = machine
  if (compactRevision <= reclaimed || (hasPhysicalCompaction(machine) && !isAllCounted(machine))) return null
  return { revision: compactRevision, bytes: purge.freed }
}

export const isAllCounted = ({ compactRevision, purge }: Machine): boolean =>
  compareBytes(purge.counted, historyStart(compactRevision + 1)) >= 0

export const hasPhysicalCompaction = (machine: Machine): boolean =>
  hasRowsToRemove(machine, machine.compactRevision)

export const hasRowsToRemove = ({ purge }: Machine, upTo: Revision): boolean =>
  purge.cursor.length > 0 || purge.target < upTo

/** An empty cursor: all of the target is done. A newer target also takes what had to stay at the old one. */
function beginPage(machine: Machine, upTo: Revision): boolean {
  if (!hasRowsToRemove(machine, upTo)) return false
  const { target, cursor } = machine.purge
  if (target >= upTo) return true
  const stayed = historyStart(target)
  const from = cursor.length > 0 && compareBytes(cursor, stayed) < 0 ? cursor : stayed
  machine.purge = { ...machine.purge, target: upTo, cursor: from }
  return true
}
