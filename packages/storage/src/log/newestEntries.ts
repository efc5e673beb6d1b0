import { entryBytes } from '@kvorum/model'
import type { Entry } from '@kvorum/model'
import type { GroupLog } from './groupLog.js'
import { readRow } from './read.js'
import { rowAt } from './rows.js'
import type { LogState } from './state.js'

/** The contents of some segments, by their numbers. */
export type ReadSegments = Map<number, Buffer>

/**
 * The last entries of a sound group, without gaps, as far as they lie in `segments`. They are copies, which do not keep a
 * whole segment in memory.
 */
export function newestEntries(
  log: LogState,
  group: GroupLog,
  segments: ReadSegments,
  bytesMax: number,
): Entry[] {
  const entries: Entry[] = []
  let bytes = 0
  for (const entry of fromNewest(log, group, segments)) {
    bytes += entryBytes(entry)
    if (bytes > bytesMax || entry.index <= group.base.index) break
    const { index, term, kind, time, data } = entry
    entries.push({ index, term, kind, time, data: Buffer.from(data) })
  }
  return entries.reverse()
}

function* fromNewest(log: LogState, { group, rows }: GroupLog, segments: ReadSegments): Generator<Entry> {
  for (let at = rows.tail - 1; at >= rows.head; at--) {
    const row = rowAt(rows, at)
    const segment = segments.get(row.segment)
    const run = segment === undefined ? null : readRow(log, group, row, segment, 0)
    if (run === null) return
    yield* run.toReversed()
  }
}
