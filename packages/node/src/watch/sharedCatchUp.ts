import { LIMITS, rangeAround, type KvError, type Revision } from '@kvorum/model'
import type { Turn } from '../state/state.js'
import { catchUp, canBeFed } from './catchUp.js'
import { PAGE_REVISIONS, readPage } from './historyPages.js'
import { addSynced, type ShardHub, type Watcher } from './hub.js'
import type { HubShards } from './hubState.js'
import { recentFrom } from './recent.js'
import { feedAll } from './sharedPages.js'
import { wantedBy } from './wantedChanges.js'

/**
 * When a member fails, all its watchers come to the others at once, and those of quiet keys start far in the past. They share
 * the pages of the history, so that it is not read once for each of them. Up to four pages are read at a time:
 *
 * - `oldest` starts at the watcher that is furthest behind, and picks up the others on its way;
 * - `newest` serves those that are only a little behind, which should not wait for that;
 * - `first` starts at the watcher that has waited longest, so that newcomers cannot hold it up for ever;
 * - `large` serves those for which one of these was refused, because it met a very large revision. It takes only the changes
 *   that they want, but however many there are.
 */
export type Sweep = 'oldest' | 'newest' | 'first' | 'large'

/** Does what `catchUp` does, for all watchers of the hub that are behind. */
export function catchUpTogether(turn: Turn, hub: ShardHub, shards: HubShards): void {
  const near: Watcher[] = []
  const far: Watcher[] = []
  const refused: Watcher[] = []
  let reading = 0
  for (const watcher of hub.catchingUp) {
    if (watcher.reading) reading++
    if (!canBeFed(watcher)) continue
    if (!canShare(watcher, shards)) catchUp(turn, shards, watcher)
    else if (watcher.next > hub.recent.after) near.push(watcher)
    else if (watcher.wasRefused) refused.push(watcher)
    else far.push(watcher)
  }
  if (near.length > LIMITS.loneCatchUpsMax) {
    const events = recentFrom(hub.recent, leastNext(near))!
    feedAll(turn, shards, near, { events, next: shards.revision + 1 })
    for (const watcher of near) if (watcher.next > shards.revision) addSynced(watcher)
  } else for (const watcher of near) catchUp(turn, shards, watcher)
  if (far.length > 0) startSweeps(turn, hub, shards, far)
  if (hub.remote === null) startLargeSweep(turn, hub, shards, refused)
  // Another node sends only a whole range, so each watcher asks for its own.
  else for (const watcher of refused) if (reading++ < LIMITS.loneCatchUpsMax) catchUp(turn, shards, watcher)
}

const canShare = ({ next, revisionBytesMax }: Watcher, shards: HubShards): boolean =>
  revisionBytesMax === Infinity && next >= shards.compactRevision && next <= shards.revision

function leastNext(watchers: readonly Watcher[], above: Revision = -Infinity): Revision {
  let least = Infinity
  for (const { next } of watchers) if (next > above && next < least) least = next
  return least
}

function startOf(sweep: Exclude<Sweep, 'large'>, watchers: readonly Watcher[]): Revision {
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
        else markRefused(left, page.error)
      },
    })
  }
}

function startLargeSweep(turn: Turn, hub: ShardHub, shards: HubShards, refused: readonly Watcher[]): void {
  if (refused.length === 0 || hub.sweeps.has('large')) return
  const prev = refused[0]!.prevKv
  const sharing = refused.filter(({ prevKv }) => prevKv === prev)
  const from = leastNext(sharing)
  hub.sweeps.set('large', from)
  readPage(turn, hub, shards, {
    from,
    range: sharing.map(({ range }) => range).reduce(rangeAround),
    prev,
    isWanted: wantedBy(sharing),
    revisionBytesMax: Infinity,
    isOver: () => !sharing.some(watcher => hub.behind.has(watcher)),
    done: (later, page, now) => {
      hub.sweeps.delete('large')
      if (!page.ok) return
      const left = sharing.filter(watcher => hub.behind.has(watcher))
      for (const watcher of left) watcher.wasRefused = false
      feedAll(later, now, left, page.value)
    },
  })
}

/** These errors end a watch, but may be about the keys of other watchers. */
function markRefused(watchers: readonly Watcher[], { code, compactRevision = Infinity }: KvError): void {
  if (code !== 'responseTooLarge' && code !== 'compacted') return
  for (const watcher of watchers) if (watcher.next < compactRevision) watcher.wasRefused = true
}
