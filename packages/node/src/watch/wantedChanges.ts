import { toKeyString, type Revision } from '@kvorum/model'
import type { Watcher } from './hub.js'
import { boundsOf, RangeIndex } from './rangeIndex.js'

/** A test of whether any of the watchers still has to be sent the change of a key. */
export function wantedBy(watchers: readonly Watcher[]): (key: Uint8Array, revision: Revision) => boolean {
  const furthestBehind = new Map<string, Pick<Watcher, 'range' | 'next'>>()
  for (const { range, next } of watchers) {
    const { start, end } = boundsOf(range)
    const name = `${start.length} ${start}${end}`
    if (next < (furthestBehind.get(name)?.next ?? Infinity)) furthestBehind.set(name, { range, next })
  }
  const index = new RangeIndex<Pick<Watcher, 'range' | 'next'>>()
  for (const each of furthestBehind.values()) index.add(each)
  return (key, revision) => index.containing(toKeyString(key)).some(({ next }) => next <= revision)
}
