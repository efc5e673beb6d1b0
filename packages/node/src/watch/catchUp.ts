import { rangeContains, type Revision, type RevisionEvents } from '@kvorum/model'
import type { Turn } from '../state/state.js'
import { readPage } from './historyPages.js'
import { addSynced, isHeldBack, removeWatcher, type Watcher } from './hub.js'
import type { HubShards } from './hubState.js'
import { headerAt, respond, sendEvents } from './publish.js'
import { recentFrom } from './recent.js'

/** Whether a watcher that is behind can be sent events now. */
export const canBeFed = (watcher: Watcher): boolean =>
  !watcher.reading && !watcher.canceled && !watcher.stream.isFull && !isHeldBack(watcher.stream, watcher.next)

/** Sends a watcher what it has not seen, as far as its stream has room. */
export function catchUp(turn: Turn, shards: HubShards, watcher: Watcher): void {
  if (!canBeFed(watcher)) return
  if (watcher.next > shards.revision) {
    addSynced(watcher)
    return
  }
  if (watcher.next < shards.compactRevision) {
    cancelCompacted(turn, watcher, shards.compactRevision)
    return
  }
  const recent = recentFrom(watcher.shard.recent, watcher.next)
  if (recent === null) {
    readBehind(turn, shards, watcher)
    return
  }
  feed(turn, shards, watcher, recent, shards.revision + 1)
  if (watcher.next > shards.revision) addSynced(watcher)
}

/** Sends whole revisions until they are all sent or the stream is full. */
export function feed(
  turn: Turn,
  shards: HubShards,
  watcher: Watcher,
  list: readonly RevisionEvents[],
  next: Revision,
): void {
  for (const { revision, events } of list) {
    if (revision < watcher.next) continue
    if (watcher.stream.isFull) {
      watcher.next = revision
      return
    }
    const wanted = events.filter(({ kv }) => rangeContains(watcher.range, kv.key))
    // What was replaced at the compact revision is gone, also where it is still remembered.
    const mine = revision > shards.compactRevision ? wanted : wanted.map(event => ({ ...event, prev: null }))
    if (mine.length > 0) sendEvents(turn, watcher, Math.max(revision, shards.revision), mine)
  }
  watcher.next = next
}

function readBehind(turn: Turn, shards: HubShards, watcher: Watcher): void {
  const { shard: hub, range, next: from, prevKv: prev, revisionBytesMax } = watcher
  watcher.reading = true
  readPage(turn, hub, shards, {
    range,
    from,
    prev,
    revisionBytesMax,
    isOver: () => watcher.canceled,
    done: (later, page, now) => {
      watcher.reading = watcher.wasRefused = false
      // If it has moved to another hub meanwhile, it reads again there.
      if (watcher.canceled || watcher.shard !== hub) return
      if (page.ok) feed(later, now, watcher, page.value.events, page.value.next)
      else if (page.error.code === 'responseTooLarge') cancelTooLarge(later, watcher)
      else if (page.error.code === 'compacted')
        cancelCompacted(later, watcher, page.error.compactRevision ?? 0)
    },
  })
}

/** What it wants next is compacted. */
export const cancelCompacted = (turn: Turn, watcher: Watcher, compactRevision: Revision): void =>
  cancel(turn, watcher, '', compactRevision)

/** This node cannot serve its shards. kvorum's client knows the text, and tries another. */
export const cancelUnserved = (turn: Turn, watcher: Watcher): void =>
  cancel(turn, watcher, 'etcdserver: no leader', 0)

const cancelTooLarge = (turn: Turn, watcher: Watcher): void =>
  cancel(turn, watcher, 'etcdserver: response is too large', 0)

function cancel(turn: Turn, watcher: Watcher, reason: string, compactRevision: Revision): void {
  removeWatcher(turn, watcher)
  respond(turn, watcher.stream, {
    kind: 'canceled',
    header: headerAt(turn, watcher.shard.groups[0], 0),
    watchId: watcher.id,
    reason,
    compactRevision,
  })
}
