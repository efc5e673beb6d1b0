import { LIMITS, type Revision } from '@kvorum/model'

/**
 * The revisions of the single-shard writes that one node has carried out, in any of its replicas: runs without a gap, lowest
 * first. The oracle hands out no revision twice, so no other write can come at one of these.
 *
 * A transaction's revision does not belong here, because its other shards may not have applied it yet.
 */
export type StampRuns = readonly { readonly first: Revision; readonly last: Revision }[]

/** Also what is left when a replica gets a new state, which may be from before a split whose right half wrote some of them. */
export const NO_STAMPS: StampRuns = []

/** The lowest run is forgotten when there are too many. A shard that would have needed it asks its leader. */
export function stampApplied(runs: StampRuns, stamp: Revision): StampRuns {
  const at = lastAtOrBelow(runs, stamp)
  const below = at < 0 ? undefined : runs[at]
  const above = runs[at + 1]
  if (below !== undefined && below.last >= stamp) return runs
  const joinsBelow = below?.last === stamp - 1
  const joinsAbove = above?.first === stamp + 1
  const run = { first: joinsBelow ? below.first : stamp, last: joinsAbove ? above.last : stamp }
  const next = runs.toSpliced(joinsBelow ? at : at + 1, Number(joinsBelow) + Number(joinsAbove), run)
  return next.length > LIMITS.stampRunsMax ? next.slice(1) : next
}

/**
 * How far a replica of this node is resolved, given that it is resolved up to `resolved`: to the end of the run that follows. It
 * stops at a gap, where a write may still come.
 */
export function resolvedByStamps(runs: StampRuns, resolved: Revision): Revision {
  const at = lastAtOrBelow(runs, resolved + 1)
  return at < 0 ? resolved : Math.max(resolved, runs[at]!.last)
}

/** From the end, where nearly all revisions are that anybody asks about. */
function lastAtOrBelow(runs: StampRuns, revision: Revision): number {
  let at = runs.length - 1
  while (at >= 0 && runs[at]!.first > revision) at--
  return at
}
