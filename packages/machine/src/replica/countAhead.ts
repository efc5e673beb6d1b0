import { compareBytes, LIMITS } from '@kvorum/model'
import { createReader } from '../reads/reader.js'
import { type Overlay, overlayPut, overlaySnapshot } from '../rows/overlay.js'
import { decodeHistory } from '../rows/record.js'
import { historyStart } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { scanRows } from '../rows/view.js'
import { purgeRow } from '../state/groupRows.js'
import type { Machine } from '../state/machine.js'
import { freedBy, isAllCounted, lesser } from './compaction.js'
import { historyByShard, historyPageRows, type HistoryRow } from './sharedHistory.js'

/**
 * Like a page of `compactPhysically`, but it only counts what the compaction frees. So the quota gets its room back
 * while the rows still have to stay. Returns the shards that wrote down their count.
 */
export function* countAhead(machines: readonly Machine[], overlay: Overlay): Step<Machine[]> {
  const behind = machines.filter(machine => !isAllCounted(machine))
  if (behind.length === 0) return []
  const { view } = createReader(behind[0]!, overlaySnapshot(overlay))
  const gte = behind
    .map(({ purge }) => (purge.counted.length > 0 ? purge.counted : historyStart(0)))
    .reduce(lesser)
  // A compaction that arrives while the page is fetched may cover rows that the page does not have yet.
  const ends = new Map(behind.map(machine => [machine, historyStart(machine.compactRevision + 1)]))
  const lt = historyStart(Math.max(...behind.map(machine => machine.compactRevision)) + 1)
  const size = { rowsMax: historyPageRows(behind.length), bytesMax: LIMITS.pageBytesMax }
  const page = (yield* scanRows(view, [{ gte, lt, reverse: false, values: true, ...size }]))[0]!
  const rows = historyByShard(behind, page.rows)
  return behind.filter(machine =>
    countPage(machine, overlay, rows.get(machine) ?? [], lesser(ends.get(machine)!, page.next ?? lt)),
  )
}

function countPage(
  machine: Machine,
  overlay: Overlay,
  rows: readonly HistoryRow[],
  end: Uint8Array,
): boolean {
  // A split or merge may have begun the count anew while the page was fetched.
  const { counted, freed } = machine.purge
  if (compareBytes(end, counted) <= 0) return false
  const due = rows.filter(({ row }) => compareBytes(row.key, counted) >= 0 && compareBytes(row.key, end) < 0)
  const sum = due.reduce(
    (bytes, { row, at }) => bytes + freedBy(decodeHistory(machine.checksum, row.key, row.value), at.key),
    freed,
  )
  machine.purge = { ...machine.purge, counted: end, freed: sum }
  if (due.length === 0 && !isAllCounted(machine)) return false
  overlayPut(overlay, purgeRow(machine, machine.purge))
  return true
}
