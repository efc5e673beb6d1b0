import { compareBytes } from '@kvorum/model'
import type { Entry } from '../entry.js'
import { KvorumError } from '../error.js'
import type { Keys } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { checkNames } from '../optionNames.js'
import type { CallOptions } from '../options.js'
import type { WatchEvent } from '../watch.js'
import { UNTIL_ANSWERED } from './untilAnswered.js'

export interface ViewOptions {
  /** Ends the iteration; the iterator then rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/**
 * What is there, and again after every change, in the order of the keys: for a program that goes by the newest state, such as
 * its configuration. Goes on over lost connections, and where the history that it needs has been compacted.
 */
export async function* viewOf(
  db: Keyspace,
  keys: Keys,
  options: ViewOptions,
): AsyncGenerator<readonly Entry[], void, undefined> {
  checkNames('view', options)
  for (let call: CallOptions = options; ; call = { ...options, ...UNTIL_ANSWERED }) {
    const { revision } = await db.range(keys, { ...call, countOnly: true })
    let known: Entry[] = []
    try {
      for await (const entry of db.entries(keys, { ...call, revision })) known.push(entry)
      yield [...known]
      const changes = db.watchAfterRead(keys, { ...options, from: revision + 1 })
      for await (const { events } of changes.batches()) {
        known = changed(known, events)
        yield [...known]
      }
      return
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_COMPACTED') throw error
    }
  }
}

/** Sorts only the events: a view may have many keys and change often. */
function changed(known: readonly Entry[], events: readonly WatchEvent[]): Entry[] {
  const result: Entry[] = []
  let next = 0
  for (const { kind, entry } of events.toSorted((a, b) => compareBytes(a.entry.key, b.entry.key))) {
    for (const end = firstAfter(known, entry.key); next < end; next++) result.push(known[next]!)
    if (result.length > 0 && compareBytes(result.at(-1)!.key, entry.key) === 0) result.pop()
    if (kind === 'put') result.push(entry)
  }
  return result.concat(known.slice(next))
}

function firstAfter(entries: readonly Entry[], key: Uint8Array): number {
  let [low, high] = [0, entries.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareBytes(entries[middle]!.key, key) <= 0) low = middle + 1
    else high = middle
  }
  return low
}
