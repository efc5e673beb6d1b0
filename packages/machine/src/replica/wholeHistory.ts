import { LIMITS, type Revision } from '@kvorum/model'
import { measureShard } from '../reads/measure.js'
import { createReader } from '../reads/reader.js'
import { CorruptRecordError } from '../rows/corrupt.js'
import { createOverlay, overlaySnapshot } from '../rows/overlay.js'
import { historyStart, parseHistoryKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import type { Machine } from '../state/machine.js'
import { freedAtLast } from './compaction.js'

/** The first revision belongs to no write. */
const FIRST_WRITTEN = 2

/**
 * For a shard that gives every revision to one of its own writes, and has nothing in its overlay: each has a row in the history
 * until it is compacted. Where one has none, the store has lost rows of which nothing else tells; or the shard was restored
 * from a cluster of several, whose oracle gave revisions to writes that changed nothing. Then no version is missing either.
 */
export function* expectWholeHistory(machine: Machine): Step<void> {
  const missing = yield* findMissing(machine)
  if (missing !== null && (yield* lacksVersions(machine)))
    throw new CorruptRecordError(historyStart(missing), `revision ${missing} is missing`)
}

/** The first revision without a row. Reads the keys of the whole history. */
function* findMissing({ compactRevision, revision }: Machine): Step<Revision | null> {
  const page = { reverse: false, values: false, rowsMax: LIMITS.pageRowsMax, bytesMax: LIMITS.pageBytesMax }
  const lt = historyStart(revision + 1)
  let next: Revision = Math.max(FIRST_WRITTEN, compactRevision + 1)
  let gte = historyStart(next)
  while (next <= revision) {
    const { rows } = (yield { gets: [], scans: [{ ...page, gte, lt }] }).pages[0]!
    for (const { key } of rows) {
      const found = parseHistoryKey(key)?.revision ?? 0
      if (found > next) return next
      next = found + 1
    }
    const last = rows.at(-1)
    if (last === undefined) return next
    gte = Buffer.concat([last.key, Buffer.of(0)])
  }
  return null
}

/** Every write counted what it added, and compactions count what they free. Reads everything. */
function* lacksVersions(machine: Machine): Step<boolean> {
  const counted = machine.logicalBytes + machine.reclaimedBytes - (yield* freedAtLast(machine))
  const { bytes } = yield* measureShard(createReader(machine, overlaySnapshot(createOverlay())))
  return bytes < counted
}
