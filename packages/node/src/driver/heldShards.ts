import {
  LIMITS,
  type ClientRequest,
  type ClientResult,
  type HeldShard,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import { groupKey } from '@kvorum/machine'
import { rowsElsewhere } from '../reads/rowsElsewhere.js'
import type { PlacedPart } from '../state/types.js'

/** The rows of one shard for whoever reads a held state: from the view, or from the node that leads the shard. */
export function heldShard(
  part: PlacedPart,
  fetchHere: (need: StoreNeed) => Promise<StoreAnswer>,
  request: (request: ClientRequest) => Promise<ClientResult>,
): HeldShard {
  const { group, range, here } = part
  if (here) return { group, range, here, fetch: fetchHere }
  const read = rowsElsewhere(part)
  const fetch = async (need: StoreNeed): Promise<StoreAnswer> => {
    const asking = read(need)
    let step = asking.next()
    while (step.done !== true) step = asking.next(await request(step.value))
    return step.value
  }
  return { group, range, here, fetch }
}

/** Tells the leaders that their shards are still being read, even while others have their turn. Returns what ends that. */
export function keepReading(
  parts: readonly PlacedPart[],
  request: (request: ClientRequest) => Promise<ClientResult>,
): () => void {
  const timer = setInterval(() => {
    for (const { group, range, index, here } of parts)
      if (!here)
        void request({
          kind: 'rows',
          group,
          range,
          index,
          need: { gets: [groupKey(group, 'meta')], scans: [] },
        })
  }, LIMITS.keptHistoryMs / 4).unref()
  return () => clearInterval(timer)
}
