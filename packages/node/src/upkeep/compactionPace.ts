import type { Machine } from '@kvorum/machine'
import { LIMITS, type Millis } from '@kvorum/model'
import type { Turn } from '../state/state.js'

/** How long a page of a compaction is, and what clients had done when it began. */
export interface Pace {
  /** A page is never shorter than usual, whatever this says. */
  readonly rows: number
  readonly changes: number
  readonly reads: number
  /** When clients were last seen doing anything. */
  readonly activeAt: Millis
}

/** Asking the store for a page costs as much as a hundred of its rows. */
const QUIET_ROWS = 4 * LIMITS.pageRowsMax
/** Old changes that a page removes for each new one. */
const LEAD = 2

/**
 * Requests wait for a page. So it is long only while there are none, or so many writes that the history would grow faster than short
 * pages remove it. `last` is null before the first page.
 */
export function nextPace({ state, now }: Turn, last: Pace | null, shards: readonly Machine[]): Pace {
  const changes = shards.reduce((sum, { counts }) => sum + counts.puts + counts.deletes, 0)
  const reads = state.operations.ranges
  const activeAt = last !== null && changes === last.changes && reads === last.reads ? last.activeAt : now
  const isQuiet = now - activeAt > state.options.heartbeatMs
  return {
    rows: isQuiet ? QUIET_ROWS : LEAD * (changes - (last?.changes ?? changes)),
    changes,
    reads,
    activeAt,
  }
}
