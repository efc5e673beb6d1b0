import type { Epoch, GroupId, Millis, Revision, PlacedEvents } from '@kvorum/model'
import {
  emitMerged,
  newMergedWatch,
  watchAdvanced,
  watchSplit,
  watchWants,
  type Advance,
  type EventsOfRevision,
  type MergedWatch,
} from '@kvorum/placement'
import { eventBytes } from './recent.js'

/**
 * How the events of shards whose revisions the oracle gives become one sequence (docs/decisions/0014, watch over
 * several shards). Events that cannot come out yet are held; when they are too many they are let go, and the watchers
 * read them from the history when their time has come.
 */
export interface Merging {
  watch: MergedWatch<PlacedEvents>
  /** Of the events held. */
  heldBytes: number
  /** At or below this, events are missing here: they came before there was anybody to keep them, or were let go. */
  lostUpTo: Revision
  /** Somebody wants to know everything at or below this; it has been handed out. */
  wanted: Revision
  /** Of the watchers that want to be told now and then: what the oracle said they could be told. */
  progress: 'none' | 'asked' | Revision
  /** Null: it lacks no promise. */
  stalled: Stall | null
  /** What it was when a turn last found nothing to do for it (resting.ts); null: the next turn is to look. */
  rested: Pick<Merging, 'watch' | 'wanted'> | null
}

/** Since when a hub has been unable to get past `emitted`, and since when to reach `wanted`; see asking.ts. */
interface Stall {
  readonly emitted: Revision
  readonly since: Millis
  readonly wanted: Revision
  readonly wantedSince: Millis
}

/**
 * `seen`: what the shards' replicas here have applied and is not kept may lie anywhere at or below it. `from`: whoever
 * begins to watch here knows everything up to it.
 */
export const createMerging = (
  shards: readonly { readonly group: GroupId; readonly epoch: Epoch }[],
  seen: Revision,
  from: Revision = 0,
): Merging => ({
  watch: newMergedWatch(shards, from),
  heldBytes: 0,
  lostUpTo: seen,
  wanted: seen,
  progress: 'none',
  stalled: null,
  rested: null,
})

/** Holds what was applied, up to `bytesMax`, and notes what was promised. */
export function advanceMerging(
  merging: Merging,
  advances: ReadonlyMap<GroupId, Advance<PlacedEvents>>,
  bytesMax: number,
): void {
  merging.watch = watchAdvanced(merging.watch, advances)
  for (const { events } of advances.values()) for (const one of events) merging.heldBytes += eventBytes(one)
  if (merging.heldBytes > bytesMax) letGo(merging)
}

/** Events up to `revision` did not come this way: a snapshot brought them, or they are too many for memory. */
export function loseEvents(merging: Merging, revision: Revision): void {
  merging.lostUpTo = Math.max(merging.lostUpTo, revision)
}

function letGo(merging: Merging): void {
  for (const { events } of merging.watch.streams) loseEvents(merging, events.at(-1)?.revision ?? 0)
  const streams = merging.watch.streams.map(watched => ({ ...watched, events: [] }))
  merging.watch = { ...merging.watch, streams }
  merging.heldBytes = 0
}

/** The replica of `group` has applied a split; the right half's events belong here as the left's did. */
export function splitMerging(merging: Merging, split: Parameters<typeof watchSplit>[1]): void {
  merging.watch = watchSplit(merging.watch, split)
}

/** What may be told to watchers now: whole revisions in order, or that they have to read the history behind `after`. */
export type Merged =
  | { readonly kind: 'events'; readonly revisions: readonly EventsOfRevision<PlacedEvents>[] }
  | { readonly kind: 'lost'; readonly after: Revision }

/** Takes out what can come out; null: nothing. Everything up to `merging.watch.emitted` is told then. */
export function takeMerged(merging: Merging): Merged | null {
  const after = merging.watch.emitted
  const { watch, emitted } = emitMerged(merging.watch)
  if (watch.emitted === after) return null
  merging.watch = watch
  for (const { events } of emitted) for (const one of events) merging.heldBytes -= eventBytes(one)
  return after < merging.lostUpTo ? { kind: 'lost', after } : { kind: 'events', revisions: emitted }
}

/** What the leaders of shards have to be asked, so that everything here can come out. */
export function mergingWants(merging: Merging): readonly { group: GroupId; revision: Revision }[] {
  const { watch, lostUpTo, wanted } = merging
  const wants = watchWants(watch, Math.max(lostUpTo, wanted))
  if (wants.length === 0) return wants
  // What is promised already only waits for this node's replica to catch up.
  const promised = new Map<GroupId, Revision>()
  for (const { group, stream } of watch.streams)
    for (const { revision } of stream.held) promised.set(group, Math.max(revision, promised.get(group) ?? 0))
  return wants.filter(({ group, revision }) => revision > (promised.get(group) ?? 0))
}

/** No event is held, nothing can come out, and no leader has to be asked. */
export function isCaughtUp({ watch, lostUpTo, wanted }: Merging): boolean {
  let resolved = Infinity
  for (const { stream, events } of watch.streams) {
    if (events.length > 0) return false
    resolved = Math.min(resolved, stream.resolved)
  }
  return resolved <= watch.emitted && resolved >= Math.max(lostUpTo, wanted)
}
