import { hashOf } from '@kvorum/machine'
import { equalBytes, type StoreAnswer, type StoreNeed } from '@kvorum/model'
import type { FetchOrder, Input } from '../state/types.js'

/** Fewer are read one by one on the spot, which is quicker than the way through the thread pool. */
const JOINED_MIN = 17

/**
 * Fetches of one turn that want single rows of the same moment. As one fetch they cost less, and the store gives way to other work
 * in between.
 */
export interface JointFetch {
  readonly need: StoreNeed
  readonly parts: readonly FetchOrder[]
  /** For each key of the parts, in order: where it is in `need`. */
  readonly places: readonly number[]
}

const mayJoin = ({ view, need }: FetchOrder): boolean => view === null && need.scans.length === 0

/** `alone`: the fetches that are not part of `joint`. */
export function joinFetches(fetches: readonly FetchOrder[]): {
  readonly joint: JointFetch | null
  readonly alone: readonly FetchOrder[]
} {
  const parts = fetches.filter(mayJoin)
  const gets: Uint8Array[] = []
  for (const { need } of parts) for (const key of need.gets) gets.push(key)
  if (gets.length < JOINED_MIN) return { joint: null, alone: fetches }
  return { joint: withoutRepeats(gets, parts), alone: fetches.filter(fetch => !mayJoin(fetch)) }
}

/** Keeps hashes small integers. */
const HASH_MASK = 0x3fff_ffff

/** Large values are not in the row cache, so a burst of reads of one key would fetch a copy each. */
function withoutRepeats(keys: readonly Uint8Array[], parts: readonly FetchOrder[]): JointFetch {
  const gets: Uint8Array[] = []
  const byHash = new Map<number, number>()
  const places = keys.map(key => {
    const hash = hashOf(key, 0, key.length) & HASH_MASK
    const known = byHash.get(hash)
    if (known !== undefined && equalBytes(gets[known]!, key)) return known
    byHash.set(hash, gets.length)
    return gets.push(key) - 1
  })
  return { need: { gets, scans: [] }, parts, places }
}

/** What each part would have been answered by itself. */
export function answersOf({ parts, places }: JointFetch, { values }: StoreAnswer): Input[] {
  let at = 0
  return parts.map(({ id, need }) => ({
    kind: 'fetched',
    id,
    answer: { values: need.gets.map(() => values[places[at++]!] ?? null), pages: [] },
  }))
}
