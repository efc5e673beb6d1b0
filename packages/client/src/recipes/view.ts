import { toKeyString } from '@kvorum/model'
import type { Entry } from '../entry.js'
import { KvorumError } from '../error.js'
import { ownKeys, type Keys } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { checkNames } from '../optionNames.js'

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
  given: Keys,
  options: ViewOptions,
): AsyncGenerator<readonly Entry[], void, undefined> {
  checkNames('view', options)
  const keys = ownKeys(given)
  for (;;) {
    const { revision } = await db.range(keys, { ...options, countOnly: true })
    const known = new Map<string, Entry>()
    try {
      for await (const entry of db.entries(keys, { ...options, revision }))
        known.set(toKeyString(entry.key), entry)
      yield sorted(known)
      const changes = db.watchAfterRead(keys, { ...options, from: revision + 1 })
      for await (const { events } of changes.batches()) {
        for (const { kind, entry } of events)
          if (kind === 'put') known.set(toKeyString(entry.key), entry)
          else known.delete(toKeyString(entry.key))
        yield sorted(known)
      }
      return
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_COMPACTED') throw error
    }
  }
}

const sorted = (known: ReadonlyMap<string, Entry>): readonly Entry[] =>
  [...known].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, entry]) => entry)
