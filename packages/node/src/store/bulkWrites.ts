import { NO_NEED, type Overlay } from '@kvorum/machine'
import type { NodeState, Turn } from '../state/state.js'

/**
 * A long command, a snapshot or the clearing of a shard can write any number of rows, and faster than the store takes them. Such bulk
 * work asks for room before each piece, and waits while the layers that it wrote to fill half of the overlay. The rest is left for
 * applying other entries. Layers without bulk writes do not count, so busy groups cannot hold it up for ever.
 */
export interface BulkWrites {
  /** Layers in the overlay that have bulk writes. */
  layers: number[]
  /** Tasks that wait for room, oldest first. */
  waiting: number[]
}

export const createBulkWrites = (): BulkWrites => ({ layers: [], waiting: [] })

export const mayWriteBulk = ({ bulkWrites, overlay, options }: NodeState): boolean =>
  2 * bytesOf(overlay, bulkWrites.layers) <= options.limits.overlayBytesMax

/** Bulk work writes to the active layer. */
export function noteBulkWrite({ bulkWrites, overlay }: NodeState): void {
  if (bulkWrites.layers.at(-1) !== overlay.activeId) bulkWrites.layers.push(overlay.activeId)
}

/** Layers have left the overlay. If that is enough, the waiting tasks ask again in the next turn, in their order. */
export function resumeBulkWrites({ state, out }: Turn): void {
  const { bulkWrites, overlay } = state
  bulkWrites.layers = bulkWrites.layers.filter(id => id > overlay.dropped)
  if (!mayWriteBulk(state)) return
  for (const id of bulkWrites.waiting) out.fetch.push({ id, need: NO_NEED, view: null })
  bulkWrites.waiting = []
}

function bytesOf({ frozen, activeId, activeBytes }: Overlay, layers: readonly number[]): number {
  let total = layers.includes(activeId) ? activeBytes : 0
  for (const { id, bytes } of frozen) if (layers.includes(id)) total += bytes
  return total
}
