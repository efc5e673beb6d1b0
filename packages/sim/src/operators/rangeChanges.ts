import type { GroupId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'

/** The function returns the left shard of a split or merge after this call, as soon as one replica has applied it. */
export function watchRanges({ observer: { truths } }: Cluster): () => GroupId | undefined {
  const before = truths.shards.map(truth => ({ truth, range: truth.range }))
  return () => before.find(({ truth, range }) => truth.range !== range && !truth.isAbsorbed)?.truth.group
}
