import type { StoreAnswer, StoreNeed } from '@kvorum/model'
import { notInMemory, prefetch, prefetchPut, type Machine, type Overlay } from '@kvorum/machine'
import type { Pending } from '../state/applying.js'
import type { Group, NodeState } from '../state/state.js'
import { bytesOf } from '../store/answerBytes.js'

/**
 * A batch of small entries can name thousands of large values, so it is fetched a window at a time. The size of a window follows from
 * the shard's bytes per key. These include its history, so it grows while the rows turn out to be small.
 */
const NOTHING: StoreNeed = { gets: [], scans: [] }
const ROWS_MIN = 16
const GROWTH = 4

/** What the next entries of the batch need; one for each entry of the window. */
export function nextWindow(
  { overlay, options }: NodeState,
  { applying, machine: { shard } }: Group,
): StoreNeed[] {
  const rest = applying.batch.slice(applying.at)
  if (shard === null) return rest.map(() => NOTHING)
  const fitting = (options.limits.overlayBytesMax * (shard.keys + 1)) / (shard.logicalBytes + 1)
  let rowsLeft = Math.max(ROWS_MIN, fitting, GROWTH * applying.smallRows)
  const needs: StoreNeed[] = []
  for (const pending of rest) {
    const need = needOf(shard, overlay, pending)
    needs.push(need)
    rowsLeft -= rowsOf(need)
    if (rowsLeft <= 0) break
  }
  return needs
}

export function windowFetched(
  { options }: NodeState,
  { applying }: Group,
  needs: readonly StoreNeed[],
  answer: StoreAnswer,
): void {
  const areSmall = GROWTH * bytesOf(answer) <= options.limits.overlayBytesMax
  applying.smallRows = areSmall ? needs.reduce((sum, need) => sum + rowsOf(need), 0) : 0
}

/** A page with values has few bytes, or one row. */
const rowsOf = ({ gets, scans }: StoreNeed): number =>
  scans.length === 0 ? gets.length : gets.length + scans.filter(({ values }) => values).length

function needOf(shard: Machine, overlay: Overlay, pending: Pending): StoreNeed {
  // Asking a put for its command would decode it.
  if (pending.put !== null) return prefetchPut(overlay, pending.put)
  const { command, header, work } = pending
  return command === null ? NOTHING : notInMemory(overlay, prefetch(shard, command, header, work))
}
