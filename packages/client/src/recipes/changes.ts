import { KvorumError } from '../error.js'
import type { Keys } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import type { WatchEvent } from '../watch.js'

/**
 * Waits until one of the keys changes from this revision on; or until the history is gone in which that would be told, and
 * then, too, they are to be looked at again. False: the client was closed first. Revisions for which `matters` is false are
 * passed over.
 */
export async function nextChange(
  db: Keyspace,
  keys: Keys,
  from: number,
  signal: AbortSignal | undefined,
  only?: 'put' | 'delete',
  matters: (events: readonly WatchEvent[]) => boolean = () => true,
): Promise<boolean> {
  const options = {
    from,
    ...(only === undefined ? {} : { only }),
    ...(signal === undefined ? {} : { signal }),
  }
  const changes = db.watchAfterRead(keys, options).batches()
  try {
    for await (const { events } of changes) if (matters(events)) return true
    return false
  } catch (error) {
    if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_COMPACTED') throw error
    return true
  }
}
