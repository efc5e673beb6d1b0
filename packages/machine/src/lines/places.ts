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

/** Moving one place shifts at most twice as many. */
const CHUNK_PLACES = 256

/** A sorted list of places, oldest first. */
export class Places {
  /** None is empty. */
  readonly #chunks: Place[][] = []
  #count: number

  constructor(sorted: readonly Place[]) {
    this.#count = sorted.length
    for (let at = 0; at < sorted.length; at += CHUNK_PLACES)
      this.#chunks.push(sorted.slice(at, at + CHUNK_PLACES))
  }

  get count(): number {
    return this.#count
  }

  add(place: Place): void {
    const [nth, at] = this.#positionOf(place)
    const chunk = (this.#chunks[nth] ??= [])
    chunk.splice(at, 0, place)
    if (chunk.length > 2 * CHUNK_PLACES) this.#chunks.splice(nth + 1, 0, chunk.splice(CHUNK_PLACES))
    this.#count++
  }

  /** False: it was not there. */
  remove(place: Place): boolean {
    const [nth, at] = this.#positionOf(place)
    const chunk = this.#chunks[nth]
    if (chunk?.[at]?.key !== place.key) return false
    chunk.splice(at, 1)
    if (chunk.length === 0) this.#chunks.splice(nth, 1)
    this.#count--
    return true
  }

  select(corrections: Corrections, { min, max, descending, limit }: Selection): Place[] {
    const isWanted = (revision: Revision): boolean => min <= revision && revision <= max
    const found: Place[] = []
    for (const place of descending ? this.#downFrom(max) : this.#upFrom(min)) {
      // Keys of one revision come in key order in both directions, so the last one met may be the first.
      const mayComeEarlier = descending && place.revision === found.at(-1)?.revision
      if (!isWanted(place.revision) || (found.length >= limit && !mayComeEarlier)) break
      if (!corrections.has(place.key)) found.push(place)
    }
    for (const [key, revision] of corrections)
      if (revision !== null && isWanted(revision)) found.push({ key, revision })
    return found.sort(descending ? newestFirst : oldestFirst).slice(0, limit)
  }

  *#upFrom(revision: Revision): Generator<Place> {
    const [first, at] = this.#positionOf({ revision, key: '' })
    for (let nth = first; nth < this.#chunks.length; nth++)
      yield* this.#chunks[nth]!.slice(nth === first ? at : 0)
  }

  *#downFrom(revision: Revision): Generator<Place> {
    const [first, at] = this.#positionOf({ revision: revision + 1, key: '' })
    for (let nth = first; nth >= 0; nth--)
      yield* (this.#chunks[nth] ?? []).slice(0, nth === first ? at : Infinity).reverse()
  }

  /** The chunk in which a place is or belongs, and where in it. */
  #positionOf(place: Place): [number, number] {
    const nth = Math.max(0, countWhile(this.#chunks, chunk => oldestFirst(chunk[0]!, place) <= 0) - 1)
    return [nth, countWhile(this.#chunks[nth] ?? [], other => oldestFirst(other, place) < 0)]
  }
}

/** A binary search: the items for which it holds come first. */
function countWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(items[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
