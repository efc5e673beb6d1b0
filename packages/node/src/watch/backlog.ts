import type { StreamId } from '@kvorum/model'
import type { NodeState, Turn } from '../state/state.js'
import { resume, type Stream } from './hub.js'

/**
 * Responses that were sent and that their clients have not taken yet. A stream may queue no more than is left of the node's budget,
 * so many stalled clients take little more memory than a few. The watchers of a full stream fall behind, and catch up later.
 */

/** Of a stream's own limit: what it may queue even when others have used up the budget. */
const GUARANTEED_SHARE = 1 / 256
/** A full stream waits for this much room. With room for one response only, a whole page of the history would be read for each. */
const REFILL_SHARE = 1 / 4

function limitOf({ hub, options: { limits } }: NodeState): number {
  const left = limits.watchBacklogBytesMax - hub.queuedBytes
  return Math.min(limits.watchQueueBytesMax, Math.max(left, GUARANTEED_SHARE * limits.watchQueueBytesMax))
}

export function queued({ state }: Turn, stream: Stream, bytes: number): void {
  stream.queuedBytes += bytes
  state.hub.queuedBytes += bytes
  if (stream.queuedBytes >= limitOf(state)) stream.isFull = true
}

export function consumed({ state }: Turn, id: StreamId, bytes: number): void {
  const stream = state.hub.streams.get(id)
  if (stream === undefined) return
  const taken = Math.min(bytes, stream.queuedBytes)
  stream.queuedBytes -= taken
  state.hub.queuedBytes -= taken
  if (stream.queuedBytes <= refillAt(state)) resume(stream)
}

/** A lowered limit may not leave that much room. The stream then waits until it is mostly empty. */
function refillAt(state: NodeState): number {
  const limit = limitOf(state)
  return Math.max(limit - REFILL_SHARE * state.options.limits.watchQueueBytesMax, REFILL_SHARE * limit)
}
