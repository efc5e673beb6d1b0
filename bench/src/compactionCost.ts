import { clientOf, costOf } from './big/work.js'
import type { Cluster } from './cluster.js'

const TRIES_MAX = 20

/** CPU time of all members, in µs, to remove one change from the history. `write` makes changes, and returns their number. */
export async function compactionCost(cluster: Cluster, write: () => Promise<number>): Promise<number> {
  const client = await clientOf(cluster, 0)
  // A member waits only so long for a compaction. It goes on, and the next one waits for the rest of it.
  const compactAll = async (tries = TRIES_MAX): Promise<void> => {
    const { revision } = await client.put('compacted', '')
    await client.compact(revision, { physical: true }).catch((error: unknown) => {
      if (tries > 1) return compactAll(tries - 1)
      throw error
    })
  }
  try {
    await compactAll()
    const changes = await write()
    return ((await costOf(cluster, compactAll)).cpu / changes) * 1e6
  } finally {
    await client.close()
  }
}
