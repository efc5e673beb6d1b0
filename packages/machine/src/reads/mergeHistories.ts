import {
  compareBytes,
  type PlacedEvents,
  type Revision,
  type RevisionEvents,
  type WatchEvent,
} from '@kvorum/model'

/** A part of the history of several shards, in one order. */
export interface MergedHistory {
  readonly events: readonly RevisionEvents[]
  /** The first revision that is not in it. */
  readonly next: Revision
}

/**
 * Pages of the history of several shards, all from the same revision on. They go as far as the one that ends first:
 * behind it another shard's events may be missing.
 */
export function mergeHistories(
  pages: readonly { readonly events: readonly PlacedEvents[]; readonly next: Revision }[],
): MergedHistory {
  const next = Math.min(...pages.map(page => page.next))
  const byRevision = new Map<Revision, PlacedEvents[]>()
  for (const { events: page } of pages) {
    for (const part of page) {
      if (part.revision >= next) break
      const known = byRevision.get(part.revision)
      if (known === undefined) byRevision.set(part.revision, [part])
      else known.push(part)
    }
  }
  const events = [...byRevision]
    .sort(([a], [b]) => a - b)
    .map(([revision, parts]) => joinEvents(revision, parts))
  return { events, next }
}

/**
 * What several shards changed in one revision, in the order of its operations. One operation may delete keys of several
 * shards; these are ordered by key. That is the order of the history rows, and the one in which etcd reports them.
 */
export function joinEvents(revision: Revision, parts: readonly PlacedEvents[]): RevisionEvents {
  if (parts.length === 1) return { revision, events: parts[0]!.events }
  const placed = parts.flatMap(({ events, positions }) =>
    events.map((event, i) => ({ position: positions[i] ?? 0, event })),
  )
  return { revision, events: placed.sort(byPosition).map(({ event }) => event) }
}

interface Placed {
  readonly position: number
  readonly event: WatchEvent
}

const byPosition = (a: Placed, b: Placed): number =>
  a.position - b.position || compareBytes(a.event.kv.key, b.event.kv.key)
