import {
  ALL_KEYS,
  compareBytes,
  compareEnds,
  EMPTY,
  rangeContains,
  type KeyRange,
  type NodeId,
  type ShardView,
} from '@kvorum/model'
import type { Rights } from '@kvorum/placement'

/** From this key on, and below that of the next, a member leads. */
export interface Led {
  readonly start: Uint8Array
  readonly leader: NodeId | 0n
}

/**
 * Where a user's writes are best sent. A shard begins at what may be somebody's key, so that is told only to those who may read it.
 * The others get the starts of their own permissions, each with the leader of that key. `rights` null: authentication is off.
 */
export function leadersFor(shards: readonly ShardView[], rights: Rights | null): Led[] {
  const permitted = rights === null ? [] : [...rights.readable, ...rights.writable]
  const starts = [
    EMPTY,
    ...startsWithin(shards, rights?.readable ?? [ALL_KEYS]),
    ...permitted.map(({ start }) => start),
  ]
  const led: Led[] = []
  let at = 0
  for (const start of starts.sort(compareBytes)) {
    while (!rangeContains(shards[at]!.range, start)) at++
    const { leader } = shards[at]!
    if (led.at(-1)?.leader !== leader) led.push({ start, leader })
  }
  return led
}

/** Both lists ascend, and each may have thousands of items, so they are passed once. */
function startsWithin(shards: readonly ShardView[], ranges: readonly KeyRange[]): Uint8Array[] {
  const starts: Uint8Array[] = []
  let at = 0
  for (const { start } of shards.map(({ range }) => range)) {
    while (at < ranges.length && compareEnds(ranges[at]!.end, start) <= 0) at++
    if (at < ranges.length && rangeContains(ranges[at]!, start)) starts.push(start)
  }
  return starts
}
