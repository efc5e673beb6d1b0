import {
  toKeyString,
  type KeyRange,
  type Revision,
  type RevisionEvents,
  type WatchEvent,
} from '@kvorum/model'
import { boundsOf } from './rangeIndex.js'

interface Entry {
  readonly position: number
  readonly revision: Revision
  readonly key: string
  readonly event: WatchEvent
}

/** The events of some revisions, sorted by key as well, so that each of many watchers finds its own quickly. */
export class EventIndex {
  readonly #inOrder: Entry[] = []
  readonly #byKey: readonly Entry[]

  constructor(list: readonly RevisionEvents[]) {
    const entries = this.#inOrder
    for (const { revision, events } of list)
      for (const event of events)
        entries.push({ position: entries.length, revision, key: toKeyString(event.kv.key), event })
    this.#byKey = entries.toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0))
  }

  /** The events of the range from revision `from` on, in their original order. */
  select(range: KeyRange, from: Revision): RevisionEvents[] {
    const list: { revision: Revision; events: WatchEvent[] }[] = []
    for (const { revision, event } of this.#find(range, from)) {
      const last = list.at(-1)
      if (last?.revision === revision) last.events.push(event)
      else list.push({ revision, events: [event] })
    }
    return list
  }

  /** Goes by revision or by key, whichever leaves fewer entries to look at. */
  #find(range: KeyRange, from: Revision): Entry[] {
    const { start, end } = boundsOf(range)
    const first = countWhile(this.#inOrder, ({ revision }) => revision < from)
    const low = countWhile(this.#byKey, ({ key }) => key < start)
    const high = countWhile(this.#byKey, ({ key }) => key < end)
    if (this.#inOrder.length - first <= high - low)
      return this.#inOrder.slice(first).filter(({ key }) => start <= key && key < end)
    return this.#byKey
      .slice(low, high)
      .filter(({ position }) => position >= first)
      .sort((a, b) => a.position - b.position)
  }
}

/** A binary search: `holds` is true up to some entry, and false from there on. */
function countWhile(entries: readonly Entry[], holds: (entry: Entry) => boolean): number {
  let low = 0
  for (let high = entries.length; low < high;) {
    const middle = (low + high) >> 1
    if (holds(entries[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
