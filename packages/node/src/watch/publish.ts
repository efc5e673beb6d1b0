import {
  toKeyString,
  watchResponseBytes,
  type GroupId,
  type PlacedEvents,
  type Revision,
  type RevisionEvents,
  type WatchEvent,
  type WatchResponse,
} from '@kvorum/model'
import { termOf } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'
import { queued } from './backlog.js'
import {
  addBehind,
  isHeldBack,
  isUnused,
  putOffProgress,
  syncedWatchers,
  viewOf,
  type ShardHub,
  type Stream,
  type Watcher,
} from './hub.js'
import { isOracleMode } from './leaveDense.js'
import { noteApplied } from './news.js'
import { addRecent, createRecent, passOver } from './recent.js'

/**
 * All events of one revision, to everybody who is up to date and wants them. Null: there are more than fit in
 * memory; everybody reads them from the history.
 */
export function publish(turn: Turn, group: Group, revision: Revision, events: PlacedEvents | null): void {
  if (isOracleMode(group)) {
    noteApplied(turn, group, revision, events)
    return
  }
  const hub = turn.state.hub.shards.get(group.id)
  if (hub === undefined) return
  if (events === null) publishLost(hub, revision, revision)
  else if (wantsEvents(turn, hub)) publishTo(turn, hub, events)
  else passOver(hub.recent, revision)
}

/** How long after the last watcher events are kept for one that comes back. */
const KEPT_FOR_MS = 30_000

/** Whether anybody watches, or did a moment ago. */
export function wantsEvents({ now }: Turn, hub: ShardHub): boolean {
  if (!isUnused(hub)) hub.watchedAt = now
  return now < hub.watchedAt + KEPT_FOR_MS
}

/** The events of a put; none where nobody wanted them. */
export function publishPut(
  turn: Turn,
  hub: ShardHub,
  revision: Revision,
  events: readonly WatchEvent[],
): void {
  if (events.length > 0) publishTo(turn, hub, { revision, events })
  else passOver(hub.recent, revision)
}

/** The events from `first` to `revision` are in the history only. */
export function publishLost(hub: ShardHub, first: Revision, revision: Revision): void {
  hub.recent = createRecent(revision)
  for (const watcher of syncedWatchers(hub)) {
    watcher.next = Math.max(watcher.next, first)
    addBehind(watcher)
  }
}

export function publishTo(turn: Turn, hub: ShardHub, events: RevisionEvents): void {
  addRecent(hub.recent, events, turn.state.options.limits.recentEventsBytesMax, turn.now)
  for (const [watcher, list] of wantedOf(hub, events.events)) deliver(turn, watcher, events.revision, list)
}

function wantedOf(hub: ShardHub, events: readonly WatchEvent[]): Map<Watcher, WatchEvent[]> {
  const wanted = new Map<Watcher, WatchEvent[]>()
  if (hub.points.size === 0 && hub.ranges.size === 0) return wanted
  for (const event of events) {
    const key = toKeyString(event.kv.key)
    const watchers = hub.points.get(key)
    if (watchers !== undefined) for (const watcher of watchers) collect(wanted, watcher, event)
    for (const watcher of hub.ranges.containing(key)) collect(wanted, watcher, event)
  }
  return wanted
}

function collect(wanted: Map<Watcher, WatchEvent[]>, watcher: Watcher, event: WatchEvent): void {
  const list = wanted.get(watcher)
  if (list === undefined) wanted.set(watcher, [event])
  else list.push(event)
}

function deliver(turn: Turn, watcher: Watcher, revision: Revision, events: readonly WatchEvent[]): void {
  if (revision < watcher.next) return
  if (watcher.stream.isFull || isHeldBack(watcher.stream, revision)) {
    watcher.next = revision
    addBehind(watcher)
    return
  }
  watcher.next = revision + 1
  sendEvents(turn, watcher, revision, events)
}

/** Sends what the watcher's filters leave; `revision` is the header's. */
export function sendEvents(
  turn: Turn,
  watcher: Watcher,
  revision: Revision,
  events: readonly WatchEvent[],
): void {
  const seen: WatchEvent[] = []
  for (const event of events) {
    const view = viewOf(watcher, event)
    if (view !== null) seen.push(view)
  }
  if (seen.length === 0) return
  putOffProgress(turn, watcher)
  watcher.header = Math.max(watcher.header, revision)
  turn.state.counters.watchEvents += seen.length
  respond(turn, watcher.stream, {
    kind: 'events',
    header: headerAt(turn, watcher.shard.groups[0], watcher.header),
    watchId: watcher.id,
    events: seen,
    fragment: watcher.fragment,
  })
}

export function respond(turn: Turn, stream: Stream, response: WatchResponse): void {
  queued(turn, stream, watchResponseBytes(response))
  turn.out.watch.push({ stream: stream.id, response })
}

export function headerAt(
  turn: Turn,
  id: GroupId | undefined,
  revision: Revision,
): { revision: Revision; term: number } {
  const { state } = turn
  const group = id === undefined ? undefined : state.groups.get(id)
  const term = Math.max(group === undefined ? 0 : termOf(state, group), state.seen.term)
  state.seen.term = term
  return { revision, term }
}
