import type { StoreAnswer, StoreNeed } from '@kvorum/model'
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
  return { joint: { need: { gets, scans: [] }, parts }, alone: fetches.filter(fetch => !mayJoin(fetch)) }
}

/** What each part would have been answered by itself. */
export function answersOf({ parts }: JointFetch, { values }: StoreAnswer): Input[] {
  let at = 0
  return parts.map(({ id, need }) => ({
    kind: 'fetched',
    id,
    answer: { values: values.slice(at, (at += need.gets.length)), pages: [] },
  }))
}
