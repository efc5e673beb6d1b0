import { createHash } from 'node:crypto'
import type { Revision } from '@kvorum/model'
import { changesOf } from './changeOrder.js'
import type { ShardReader } from './shardSources.js'

/**
 * A hash of the changes at one revision above the compacted one. It tells apart two histories that use the same revisions, such as
 * those of a cluster before and after it was recreated. The order of the changes does not count: a split may alter it.
 */
export async function fingerprintAt(readers: readonly ShardReader[], revision: Revision): Promise<string> {
  let sum = 0n
  for await (const page of changesOf(readers, revision - 1)) {
    for (const { kind, kv, ...at } of page) {
      if (at.revision > revision) return sum.toString(16)
      const hash = createHash('sha256').update(`${kind} ${kv.key.length} `).update(kv.key)
      if (kind === 'put') hash.update(`${kv.create} ${kv.version} ${kv.lease} `).update(kv.value)
      sum ^= hash.digest().readBigUInt64BE()
    }
  }
  return sum.toString(16)
}
