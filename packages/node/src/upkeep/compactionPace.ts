import { LIMITS, type Millis } from '@kvorum/model'
import type { Turn } from '../state/state.js'

/** How long a page of a compaction is, and what clients had done when it began. */
export interface Pace {
  /** A page is never shorter than usual, whatever this says. */
  readonly rows: number
  /** Since the page before, clients have made more changes than a usual page removes. */
  readonly isOvertaken: boolean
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
export function nextPace({ state, now }: Turn, last: Pace | null): Pace {
  const { puts, deletes, ranges: reads } = state.operations
  const changes = puts + deletes
  const activeAt = last !== null && changes === last.changes && reads === last.reads ? last.activeAt : now
  const added = changes - (last?.changes ?? changes)
  const rows = now - activeAt > state.options.heartbeatMs ? QUIET_ROWS : LEAD * added
  return { rows, isOvertaken: added > LIMITS.pageRowsMax, changes, reads, activeAt }
}
