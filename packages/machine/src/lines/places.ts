import type { Revision } from '@kvorum/model'

/** A key string, and the revision that it is sorted by. */
export interface Place {
  readonly key: string
  readonly revision: Revision
}

/** Which places a read wants. Both bounds are inclusive. */
export interface Selection {
  readonly min: Revision
  readonly max: Revision
  readonly descending: boolean
  readonly limit: number
}

/** Keys that a read sees differently from the index: at another revision, or (null) not at all. */
export type Corrections = Map<string, Revision | null>

const byKey = (a: Place, b: Place): number => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0)
export const oldestFirst = (a: Place, b: Place): number => a.revision - b.revision || byKey(a, b)
const newestFirst = (a: Place, b: Place): number => b.revision - a.revision || byKey(a, b)

/** Where a place is, or belongs, in a list that has the oldest first. */
export function positionOf(places: readonly Place[], place: Place): number {
  let low = 0
  let high = places.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (oldestFirst(places[middle]!, place) < 0) low = middle + 1
    else high = middle
  }
  return low
}

export function select(places: readonly Place[], corrections: Corrections, selection: Selection): Place[] {
  const { min, max, descending, limit } = selection
  const isWanted = (revision: Revision): boolean => min <= revision && revision <= max
  const found: Place[] = []
  const first = descending
    ? positionOf(places, { revision: max + 1, key: '' }) - 1
    : positionOf(places, { revision: min, key: '' })
  for (let at = first; at >= 0 && at < places.length; at += descending ? -1 : 1) {
    const place = places[at]!
    // Keys of one revision come in key order in both directions, so the last one met may be the first.
    const mayComeEarlier = descending && place.revision === found.at(-1)?.revision
    if (!isWanted(place.revision) || (found.length >= limit && !mayComeEarlier)) break
    if (!corrections.has(place.key)) found.push(place)
  }
  for (const [key, revision] of corrections)
    if (revision !== null && isWanted(revision)) found.push({ key, revision })
  return found.sort(descending ? newestFirst : oldestFirst).slice(0, limit)
}
