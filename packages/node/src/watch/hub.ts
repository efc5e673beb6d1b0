import {
  isPoint,
  toKeyString,
  type GroupId,
  type KeyRange,
  type Millis,
  type Revision,
  type StreamId,
  type WatchCreate,
  type WatchEvent,
} from '@kvorum/model'
import type { Turn } from '../state/state.js'
import type { Merging } from './merging.js'
import type { ShardNews } from './news.js'
import { RangeIndex } from './rangeIndex.js'
import { createRecent, type RecentEvents } from './recent.js'
import type { RemoteReading } from './remoteHub.js'
import type { RemoteWatches } from './remoteShards.js'
import type { Sweep } from './sharedCatchUp.js'
import type { SharedPage } from './sharedPages.js'

/**
 * Watchers of this node. A watcher is `synced` when everything up to its hub's revision has been sent to it:
 * then it is fed as entries are applied. Otherwise it is `behind`: it is fed from the recent events, or page by
 * page from the store's history, until it has caught up. A slow client's watchers fall behind and catch up
 * later; nothing is queued without bound for it.
 *
 *     apply --> publish --> synced watchers ----> responses
 *                      \--> recent events --> watchers a little behind
 *     store (history rows) ---------------> watchers far behind
 *
 * In dense mode a hub is about one shard, and its revision is the shard's. Where the oracle gives revisions, a hub is
 * about all shards that its watchers' ranges touch, and its revision is what all of them have resolved (merged.ts).
 * Where one of them has no replica here, all is read from the nodes that lead them (remoteHub.ts).
 */
export interface Hub {
  readonly streams: Map<StreamId, Stream>
  /** Of all streams together. */
  queuedBytes: number
  /** The streams that wait for an answer. A turn looks at no others. */
  readonly unanswered: Set<Stream>
  /** Those whose progress response is overdue are kept apart, and looked at only at `revisitAt`. */
  readonly overdue: Set<Stream>
  revisitAt: Millis
  /** The watchers that want progress notifications, in the order of `lastSentAt`. A heartbeat looks only at those that are due. */
  readonly notified: Set<Watcher>
  /** Of every shard whose state is loaded here; watchers are in it in dense mode. */
  readonly shards: Map<GroupId, ShardHub>
  /** Those of them that may have watchers. A turn looks at no others. */
  readonly watched: Set<GroupId>
  /** Of shards whose revisions the oracle gives, by the numbers of their groups. */
  readonly merged: Map<string, ShardHub>
  /** What has happened to shards in oracle mode since the merged hubs were told. */
  readonly news: Map<GroupId, ShardNews>
  readonly asking: Asking
  readonly remote: RemoteWatches
  /** Hubs whose watchers have to find another; they are all behind. */
  stranded: ShardHub[]
  /** How many of those watchers found none the last time; 0 if more have been stranded since. */
  unplaced: number
  /** When all hubs that are asleep are looked at again. */
  wakeAt: Millis
}

/**
 * What this node asks for its watchers in oracle mode. Of each shard's leader, and of the oracle, one question is under
 * way at a time: what comes up meanwhile is in the next one, so that one round of heartbeats serves many watchers.
 */
export interface Asking {
  /** What each shard's leader was asked to resolve. */
  readonly resolving: Set<GroupId>
  /** An earlier question had no answer: not before this. */
  readonly again: Map<GroupId, Millis>
  /** When a hub stops waiting for a gap to be filled, and asks. */
  due: Millis
  /** Who waits for the current revision; null: it was not asked for. */
  current: ((turn: Turn, revision: Revision) => void)[] | null
}

export interface Stream {
  readonly id: StreamId
  readonly watchers: Map<number, Watcher>
  /** Asked for while this replica has no state: it is loading, or being replaced by a snapshot. Oldest first. */
  waiting: WaitingCreate[]
  nextWatchId: number
  /** Sent and not yet taken by the client. */
  queuedBytes: number
  /** It gets no events until its client has taken a part of what is queued. */
  isFull: boolean
  /** Watchers that are behind and wait until it is no longer full. No turn looks at them. */
  readonly parked: Set<Watcher>
  /** A progress request has arrived that has no target yet. */
  progressAsked: boolean
  /** From then on, the response to the last progress request is overdue. */
  progressDueAt: Millis
  /** The target of the progress request that is being served: the least that its response will report. 'asked': of the oracle. */
  progressAt: 'none' | 'asked' | Revision
  /** Until then, new watches and events above the target wait for the response. */
  heldBackUntil: Millis | null
}

export interface WaitingCreate {
  readonly create: WatchCreate
  /** Why it was cancelled since; null: it was not. */
  canceled: string | null
  /** How often shards elsewhere had been looked at when it came. */
  readonly looks: number
}

export interface ShardHub {
  /** In the order of their keys. */
  groups: readonly GroupId[]
  /** Null in dense mode. */
  merging: Merging | null
  /** Null: all of the shards are here. */
  readonly remote: RemoteReading | null
  recent: RecentEvents
  /** Synced watchers of single keys, by key. */
  readonly points: Map<string, Set<Watcher>>
  /** Synced watchers of ranges. */
  readonly ranges: RangeIndex<Watcher>
  readonly behind: Set<Watcher>
  /** Those of them that are not parked at their stream. */
  readonly catchingUp: Set<Watcher>
  /** Pages of history that are being read for many of them, and where each begins. */
  readonly sweeps: Map<Sweep, Revision>
  /** When something happened that somebody watched. */
  watchedAt: Millis
  /** When a split last added a shard to it; null: none has. */
  widenedAt: Millis | null
}

export interface Watcher {
  readonly id: number
  readonly stream: Stream
  shard: ShardHub
  readonly range: KeyRange
  readonly noPut: boolean
  readonly noDelete: boolean
  readonly prevKv: boolean
  /** See WatchCreate. */
  readonly revisionBytesMax: number
  readonly fragment: boolean
  readonly progressNotify: boolean
  /** The revision that the client asked to start from; 0: none. */
  readonly start: Revision
  /** Nothing below this revision is sent (any more); of a synced watcher it may lie behind. */
  next: Revision
  /** A page of history is being read for it. */
  reading: boolean
  /** A shared page was refused, so its next page is read without the keys that lie between those of the watchers. */
  wasRefused: boolean
  /** Has been read for it, and not sent yet. */
  page: SharedPage | null
  canceled: boolean
  /** The highest revision that its client is known to have passed. Headers do not go below it, even at a hub that is not as far. */
  header: Revision
  /** Kept only with `progressNotify`. */
  lastSentAt: Millis
}

export const createHub = (): Hub => ({
  streams: new Map(),
  queuedBytes: 0,
  unanswered: new Set(),
  overdue: new Set(),
  revisitAt: 0,
  notified: new Set(),
  shards: new Map(),
  watched: new Set(),
  merged: new Map(),
  news: new Map(),
  stranded: [],
  unplaced: 0,
  wakeAt: 0,
  remote: { shards: new Map(), hubs: new Map(), looks: 0, hasNews: false, heard: new Set() },
  asking: { resolving: new Set(), again: new Map(), due: Infinity, current: null },
})

export const createShardHub = (
  groups: readonly GroupId[],
  revision: Revision,
  merging: Merging | null = null,
  remote: RemoteReading | null = null,
): ShardHub => ({
  groups,
  merging,
  remote,
  recent: createRecent(revision),
  points: new Map(),
  ranges: new RangeIndex(),
  behind: new Set(),
  catchingUp: new Set(),
  sweeps: new Map(),
  watchedAt: -Infinity,
  widenedAt: null,
})

export function addSynced(watcher: Watcher): void {
  const { shard } = watcher
  removeBehind(watcher)
  if (!isPoint(watcher.range)) {
    shard.ranges.add(watcher)
    return
  }
  const key = toKeyString(watcher.range.start)
  const watchers = shard.points.get(key)
  if (watchers === undefined) shard.points.set(key, new Set([watcher]))
  else watchers.add(watcher)
}

export function addBehind(watcher: Watcher): void {
  removeSynced(watcher)
  watcher.shard.behind.add(watcher)
  watcher.shard.catchingUp.add(watcher)
}

export function removeBehind(watcher: Watcher): void {
  if (!watcher.shard.behind.delete(watcher)) return
  watcher.shard.catchingUp.delete(watcher)
  watcher.stream.parked.delete(watcher)
  watcher.page = null
}

/** For a watcher that is behind and whose stream is full. */
export function park(watcher: Watcher): void {
  watcher.shard.catchingUp.delete(watcher)
  watcher.stream.parked.add(watcher)
  watcher.page = null
}

/** The stream has room again. */
export function resume(stream: Stream): void {
  stream.isFull = false
  if (stream.parked.size === 0) return
  for (const watcher of stream.parked) watcher.shard.catchingUp.add(watcher)
  stream.parked.clear()
}

function removeSynced(watcher: Watcher): void {
  const { shard } = watcher
  if (!isPoint(watcher.range)) {
    shard.ranges.delete(watcher)
    return
  }
  const key = toKeyString(watcher.range.start)
  const watchers = shard.points.get(key)
  if (watchers === undefined) return
  watchers.delete(watcher)
  if (watchers.size === 0) shard.points.delete(key)
}

/** Its next progress notification is due a whole interval from now. */
export function putOffProgress({ state, now }: Turn, watcher: Watcher): void {
  if (!watcher.progressNotify) return
  watcher.lastSentAt = now
  if (state.hub.notified.delete(watcher)) state.hub.notified.add(watcher)
}

/** Takes a watcher out of everything. */
export function removeWatcher({ state }: Turn, watcher: Watcher): void {
  state.hub.notified.delete(watcher)
  watcher.canceled = true
  watcher.stream.watchers.delete(watcher.id)
  removeBehind(watcher)
  removeSynced(watcher)
}

export const syncedWatchers = (shard: ShardHub): Watcher[] => [
  ...shard.ranges,
  ...[...shard.points.values()].flatMap(watchers => [...watchers]),
]

/** Of a merged hub: everything at or below this was told to its watchers. */
export const toldBy = ({ merging, remote }: Pick<ShardHub, 'merging' | 'remote'>): Revision =>
  remote === null ? (merging?.watch.emitted ?? 0) : (remote.told ?? 0)

export const isUnused = ({ points, ranges, behind }: ShardHub): boolean =>
  points.size === 0 && ranges.size === 0 && behind.size === 0

export const isHeldBack = ({ heldBackUntil, progressAt }: Stream, revision: Revision): boolean =>
  heldBackUntil !== null && typeof progressAt === 'number' && revision > progressAt

export const isSynced = (watcher: Watcher): boolean => !watcher.shard.behind.has(watcher)

/** What of an event the watcher wants to see; null: nothing. */
export function viewOf(watcher: Watcher, event: WatchEvent): WatchEvent | null {
  if (event.kind === 'put' ? watcher.noPut : watcher.noDelete) return null
  return watcher.prevKv || event.prev === null ? event : { ...event, prev: null }
}
