import { LIMITS, rangeAround, type KvError, type Revision } from '@kvorum/model'
import type { MergedHistory } from '@kvorum/machine'
import type { Turn } from '../state/state.js'
import { catchUp, feed, canBeFed } from './catchUp.js'
import { EventIndex } from './eventIndex.js'
import { PAGE_REVISIONS, readPage } from './historyPages.js'
import { addSynced, type ShardHub, type Watcher } from './hub.js'
import type { HubShards } from './hubState.js'
import { recentFrom } from './recent.js'

/**
 * When a member fails, all its watchers come to the others at once, and those of quiet keys start far in the past. They share
 * the pages of the history, so that it is not read once for each of them. Up to three pages are read at a time:
 *
 * - `oldest` starts at the watcher that is furthest behind, and picks up the others on its way;
 * - `newest` serves those that are only a little behind, which should not wait for that;
 * - `first` starts at the watcher that has waited longest, so that newcomers cannot hold it up for ever.
 */
export type Sweep = 'oldest' | 'newest' | 'first'

/** Does what `catchUp` does, for all watchers of the hub that are behind. */
export function catchUpTogether(turn: Turn, hub: ShardHub, shards: HubShards): void {
  const near: Watcher[] = []
  const far: Watcher[] = []
  for (const watcher of hub.catchingUp) {
    if (!canBeFed(watcher)) continue
    if (!canShare(watcher, shards)) catchUp(turn, shards, watcher)
    else if (watcher.next > hub.recent.after) near.push(watcher)
    else far.push(watcher)
  }
  if (near.length > LIMITS.loneCatchUpsMax) {
    const events = recentFrom(hub.recent, leastNext(near))!
    feedAll(turn, shards, near, { events, next: shards.revision + 1 })
    for (const watcher of near) if (watcher.next > shards.revision) addSynced(watcher)
  } else for (const watcher of near) catchUp(turn, shards, watcher)
  if (far.length > 0) startSweeps(turn, hub, shards, far)
}

const canShare = ({ next, readsAlone, revisionBytesMax }: Watcher, shards: HubShards): boolean =>
  !readsAlone && revisionBytesMax === Infinity && next >= shards.compactRevision && next <= shards.revision

function leastNext(watchers: readonly Watcher[], above: Revision = -Infinity): Revision {
  let least = Infinity
  for (const { next } of watchers) if (next > above && next < least) least = next
  return least
}

function startOf(sweep: Sweep, watchers: readonly Watcher[]): Revision {
  switch (sweep) {
    case 'first':
      return watchers[0]!.next
    case 'oldest':
      return leastNext(watchers)
    case 'newest':
      return leastNext(
        watchers,
        watchers.reduce((most, { next }) => Math.max(most, next), 0) - PAGE_REVISIONS,
      )
  }
}

function startSweeps(turn: Turn, hub: ShardHub, shards: HubShards, watchers: readonly Watcher[]): void {
  for (const sweep of ['oldest', 'newest', 'first'] as const) {
    if (hub.sweeps.has(sweep)) continue
    const from = startOf(sweep, watchers)
    if ([...hub.sweeps.values()].includes(from)) continue
    const sharing = watchers.filter(({ next }) => next >= from)
    hub.sweeps.set(sweep, from)
    readPage(turn, hub, shards, {
      from,
      range: sharing.map(({ range }) => range).reduce(rangeAround),
      prev: sharing.some(({ prevKv }) => prevKv),
      revisionBytesMax: turn.state.options.limits.watchQueueBytesMax,
      isOver: () => !sharing.some(watcher => hub.behind.has(watcher)),
      done: (later, page, now) => {
        hub.sweeps.delete(sweep)
        const left = sharing.filter(watcher => hub.behind.has(watcher))
        if (page.ok) feedAll(later, now, left, page.value)
        else separate(left, page.error)
      },
    })
  }
}

/** The page must begin no later than any of the watchers. */
function feedAll(turn: Turn, shards: HubShards, watchers: readonly Watcher[], page: MergedHistory): void {
  const index = new EventIndex(page.events)
  const most = turn.out.watch.length + LIMITS.catchUpResponsesMax
  for (const watcher of watchers) {
    if (watcher.next >= page.next || !canBeFed(watcher)) continue
    if (turn.out.watch.length >= most) {
      turn.out.again = true
      return
    }
    feed(turn, shards, watcher, index.select(watcher.range, watcher.next), page.next)
  }
}

/** These errors end a watch, but may be about the keys of other watchers. Each finds out for itself. */
function separate(watchers: readonly Watcher[], { code, compactRevision = Infinity }: KvError): void {
  if (code !== 'responseTooLarge' && code !== 'compacted') return
  for (const watcher of watchers) if (watcher.next < compactRevision) watcher.readsAlone = true
}
