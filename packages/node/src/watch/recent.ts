import {
  assert,
  unpooledCopy,
  type KeyValue,
  type Millis,
  type Revision,
  type RevisionEvents,
} from '@kvorum/model'

/** The last events of a shard, bounded by bytes, so that watchers a little behind need no disk. */
export interface RecentEvents {
  list: Recent[]
  /** Index of the first one that counts. Those before it are `GONE`, and cut off now and then. */
  start: number
  bytes: number
  /** Every revision above this is in the list. */
  after: Revision
  /** How many at the end of the list have not been copied yet; see `copyOldest`. */
  uncopied: number
}

interface Recent {
  readonly events: RevisionEvents
  readonly bytes: number
  readonly at: Millis
}

/** In the place of what was dropped, so that it is not kept alive until the list is cut. */
const GONE: Recent = { events: { revision: 0, events: [] }, bytes: 0, at: 0 }

export const createRecent = (revision: Revision): RecentEvents => ({
  list: [],
  start: 0,
  bytes: 0,
  after: revision,
  uncopied: 0,
})

export function addRecent(recent: RecentEvents, events: RevisionEvents, bytesMax: number, now: Millis): void {
  const last = recent.start < recent.list.length ? recent.list.at(-1)!.events.revision : recent.after
  assert(events.revision > last, () => `events of revision ${events.revision} after ${last}`)
  const bytes = eventBytes(events)
  recent.list.push({ events, bytes, at: now })
  recent.uncopied++
  recent.bytes += bytes
  limitRecent(recent, bytesMax)
  for (let left = COPIES_PER_ADD; left > 0; left--) if (copyOldest(recent, now) === 0) break
}

/** Drops the oldest events until the rest fits. */
export function limitRecent(recent: RecentEvents, bytesMax: number): void {
  while (recent.bytes > bytesMax && recent.start < recent.list.length) {
    const dropped = recent.list[recent.start]!
    recent.list[recent.start++] = GONE
    recent.bytes -= dropped.bytes
    recent.after = dropped.events.revision
  }
  if (recent.start > 1024 && recent.start * 2 > recent.list.length) {
    recent.list.splice(0, recent.start)
    recent.start = 0
  }
}

/** Under heavy load events are dropped sooner than this, so they cost no copy. */
const COPY_AFTER_MS = 5_000
/** More than one, to catch up after a burst; few, so that no turn takes long. */
const COPIES_PER_ADD = 4

/**
 * Keys and values are views of larger buffers, such as the 8 KiB blocks of Node's pool. With few writes between many reads,
 * every event would keep a block of its own alive, and the list would take sixty times the bytes that it counts. Copies one
 * revision, and returns its bytes; 0 if none is due.
 */
export function copyOldest(recent: RecentEvents, now: Millis): number {
  const { list } = recent
  recent.uncopied = Math.min(recent.uncopied, list.length - recent.start)
  if (recent.uncopied === 0) return 0
  const index = list.length - recent.uncopied
  const { events, bytes, at } = list[index]!
  if (now - at < COPY_AFTER_MS) return 0
  list[index] = { events: copyOf(events), bytes, at }
  recent.uncopied--
  return bytes
}

const copyOf = ({ revision, events }: RevisionEvents): RevisionEvents => ({
  revision,
  events: events.map(({ kind, kv, prev }) => ({ kind, kv: detached(kv), prev: prev && detached(prev) })),
})

const detached = (kv: KeyValue): KeyValue => ({
  ...kv,
  key: unpooledCopy(kv.key),
  value: unpooledCopy(kv.value),
})

/** The events of `revision` are not kept, and so neither are those before them. */
export function passOver(recent: RecentEvents, revision: Revision): void {
  if (recent.list.length > 0) Object.assign(recent, { list: [], start: 0, bytes: 0 })
  recent.after = revision
}

/** Events from `from` on, or null when they are not all here. */
export function recentFrom(recent: RecentEvents, from: Revision): RevisionEvents[] | null {
  if (from <= recent.after) return null
  let low = recent.start
  let high = recent.list.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (recent.list[middle]!.events.revision < from) low = middle + 1
    else high = middle
  }
  return recent.list.slice(low).map(({ events }) => events)
}

export function eventBytes({ events }: RevisionEvents): number {
  let bytes = 0
  for (const { kv, prev } of events) {
    bytes += 128 + kv.key.length + kv.value.length + (prev === null ? 0 : prev.key.length + prev.value.length)
  }
  return bytes
}
