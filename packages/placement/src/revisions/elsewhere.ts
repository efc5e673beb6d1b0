import type { Index, Revision } from '@kvorum/model'
import { resolvedByNode, type Accounted } from './accounted.js'

/** Everything at or below the revision that touches a shard's range is applied at the index. */
export interface RangePromise {
  readonly revision: Revision
  readonly index: Index
}

/** The highest revision that a shard had applied at the index. */
export interface LastRevision {
  readonly revision: Revision
  readonly index: Index
}

/**
 * For a watch of shards on other nodes. `accounted` has the revisions that every shard with a part in them has named and
 * promised. The other shards have nothing there, so their promises extend through them, at the same index.
 */
export function promisedPast(promised: RangePromise, accounted: Accounted): RangePromise {
  const revision = resolvedByNode(accounted, promised.revision)
  return revision === promised.revision ? promised : { revision, index: promised.index }
}

/**
 * Whether a shard has no change from `from` up to what it has promised, so that its history need not be read. A promise at a
 * later index may cover writes that came after it named its last revision.
 */
export const isQuietFrom = (from: Revision, promised: RangePromise, last: LastRevision | null): boolean =>
  last !== null && last.revision < from && promised.index <= last.index
