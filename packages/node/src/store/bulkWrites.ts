import { NO_NEED, type Overlay } from '@kvorum/machine'
import type { NodeState, Turn } from '../state/state.js'

/**
 * A long command, a snapshot or the clearing of a shard can write any number of rows, and faster than the store takes them. Such bulk work
 * waits while the frozen layers that it wrote to fill half of the overlay. The other half keeps the node's groups applying.
 * Layers without bulk writes do not count, so busy groups cannot hold it up for ever.
 */
export interface BulkWrites {
  /** Layers in the overlay that have bulk writes. */
  layers: number[]
  /** Tasks that wait for the store. */
  waiting: number[]
}

export const createBulkWrites = (): BulkWrites => ({ layers: [], waiting: [] })

/** Bulk work has written to the active layer. */
export function noteBulkWrite({ bulkWrites, overlay }: NodeState): void {
  if (bulkWrites.layers.at(-1) !== overlay.activeId) bulkWrites.layers.push(overlay.activeId)
}

/** Layers have left the overlay. If that is enough, the waiting tasks go on in the next turn. */
export function resumeBulkWrites({ state, out }: Turn): void {
  const { bulkWrites, overlay } = state
  bulkWrites.layers = bulkWrites.layers.filter(id => id > overlay.dropped)
  if (!mayWriteBulk(state)) return
  for (const id of bulkWrites.waiting) out.fetch.push({ id, need: NO_NEED, view: null })
  bulkWrites.waiting = []
}

export const mayWriteBulk = ({ bulkWrites, overlay, options }: NodeState): boolean =>
  2 * frozenBytesOf(overlay, bulkWrites.layers) <= options.limits.overlayBytesMax

const frozenBytesOf = ({ frozen }: Overlay, layers: readonly number[]): number =>
  frozen.reduce((sum, { id, bytes }) => (layers.includes(id) ? sum + bytes : sum), 0)
