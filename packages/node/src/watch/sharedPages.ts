import { LIMITS, type Revision } from '@kvorum/model'
import type { MergedHistory } from '@kvorum/machine'
import type { Turn } from '../state/state.js'
import { canBeFed, feed } from './catchUp.js'
import { EventIndex } from './eventIndex.js'
import type { ShardHub, Watcher } from './hub.js'
import type { HubShards } from './hubState.js'

/** A page of history for many watchers. Those that one turn has no time for keep it until the next. */
export interface SharedPage {
  readonly index: EventIndex
  /** The first revision after it. */
  readonly next: Revision
}

/** The page must begin no later than any of the watchers. */
export function feedAll(
  turn: Turn,
  shards: HubShards,
  watchers: readonly Watcher[],
  read: MergedHistory,
): void {
  const page = { index: new EventIndex(read.events), next: read.next }
  for (const watcher of watchers) if (watcher.next < page.next && canBeFed(watcher)) watcher.page = page
  feedFromPages(turn, shards, watchers)
}

/** False: some of the hub's watchers still have a page, so nothing more should be read. */
export const feedKept = (turn: Turn, shards: HubShards, hub: ShardHub): boolean =>
  feedFromPages(turn, shards, hub.catchingUp)

function feedFromPages(turn: Turn, shards: HubShards, watchers: Iterable<Watcher>): boolean {
  const { out } = turn
  const responsesMax = out.watch.length + LIMITS.catchUpResponsesMax
  let eventsLeft: number = LIMITS.catchUpEventsMax
  for (const watcher of watchers) {
    const { page } = watcher
    if (page === null) continue
    if (out.watch.length >= responsesMax || eventsLeft <= 0) {
      out.again = true
      return false
    }
    watcher.page = null
    if (watcher.next >= page.next || !canBeFed(watcher)) continue
    const own = page.index.select(watcher.range, watcher.next)
    for (const { events } of own) eventsLeft -= events.length
    feed(turn, shards, watcher, own, page.next)
  }
  return true
}
