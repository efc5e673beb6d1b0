import { rangeAround, rangeCovers, type KeyRange, type Revision } from '@kvorum/model'
import { addBehind, syncedWatchers, type ShardHub, type Watcher } from './hub.js'
import { createRecent } from './recent.js'

/**
 * What a remote hub asks the leaders for. A leader loads every change in the range from its store, so a few quiet keys in a busy
 * shard must not cost as much as all of it. An interest only grows, and ends with its hub. The hub's recent events are complete only
 * for the interest that they were read with.
 */
export interface Interest {
  readonly range: KeyRange
  readonly prev: boolean
}

/** To be called when a watcher joins its hub. */
export function noteInterest(watcher: Watcher): void {
  const { shard: hub, range, prevKv } = watcher
  const { remote } = hub
  if (remote === null || (remote.interest !== null && includes(remote.interest, watcher))) return
  const before = remote.interest ?? { range, prev: false }
  remote.interest = { range: rangeAround(before.range, range), prev: before.prev || prevKv }
  hub.recent = createRecent(remote.told ?? 0)
}

/** A page from `from` on was asked for with this interest. Watchers that have joined since and want more read for themselves. */
export function leaveOut(hub: ShardHub, interest: Interest, from: Revision): void {
  for (const watcher of syncedWatchers(hub)) {
    if (includes(interest, watcher)) continue
    watcher.next = Math.max(watcher.next, from)
    addBehind(watcher)
  }
}

const includes = ({ range, prev }: Interest, watcher: Watcher): boolean =>
  rangeCovers(range, watcher.range) && (prev || !watcher.prevKv)
