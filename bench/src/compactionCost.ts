import { LIMITS } from '@kvorum/model'
import { clientOf, costOf } from './big/work.js'
import type { Cluster } from './cluster.js'

/** CPU time of all members, in µs, to remove one change from the history. `write` makes changes, and returns their number. */
export async function compactionCost(cluster: Cluster, write: () => Promise<number>): Promise<number> {
  const client = await clientOf(cluster, 0)
  const compactAll = async (): Promise<void> => {
    const { revision } = await client.put('compacted', '')
    await client.compact(revision, { physical: true, timeoutMs: LIMITS.compactionMsMax })
  }
  try {
    await compactAll()
    const changes = await write()
    return ((await costOf(cluster, compactAll)).cpu / changes) * 1e6
  } finally {
    await client.close()
  }
}
