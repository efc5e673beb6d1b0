import type { Channel } from './channel.js'
import { KvorumError } from './error.js'
import { METHODS } from './method.js'
import { revisionOf } from './operations.js'

/**
 * Rejects with ERR_KV_COMPACTED if the cluster is now below `reached`, a revision that it once had. It asks with a
 * linearizable read of `key`, because a single member may only be behind. Also rejects if it is worth asking again.
 */
export async function checkNotSetBack(
  channel: Channel,
  key: Uint8Array,
  reached: number,
  signal: AbortSignal,
): Promise<void> {
  const revision = await channel
    .unary(METHODS.range, { key, count_only: true }, 'read', { signal })
    .then(revisionOf, (error: unknown) => {
      if (error instanceof KvorumError && !error.retryable) return 0
      throw error
    })
  // Revisions start at 1, so 0 proves nothing.
  if (revision === 0 || revision >= reached) return
  throw new KvorumError(
    'ERR_KV_COMPACTED',
    `the cluster has gone back from revision ${reached} to ${revision}, so it was restored or recreated: ` +
      'read the keys again and start a new watch',
    { compactRevision: revision },
  )
}
