import { LIMITS, type GroupId, type Revision } from '@kvorum/model'
import type { Ended } from './transactions.js'
import { withLast } from './withLast.js'

/**
 * The revisions that one node has applied completely, in whichever of its replicas. The oracle hands out no revision twice, so
 * nothing else can come at one of these, in any shard.
 */
export interface Accounted {
  /** Lowest first, with a gap after each. */
  readonly runs: readonly Run[]
  /** Transactions that only some of their shards have applied on this node, oldest first. */
  readonly partial: readonly PartlyApplied[]
}

interface Run {
  readonly first: Revision
  readonly last: Revision
}

interface PartlyApplied {
  readonly revision: Revision
  /** Participants, and heirs that are known so far, that have not applied it. */
  readonly waiting: readonly GroupId[]
  /** An heir may apply it before the shard that names the heir does. */
  readonly applied: readonly GroupId[]
}

/** Also what is left when a replica gets a new state: that may be from before a split whose right half applied some of them. */
export const NONE_ACCOUNTED: Accounted = { runs: [], partial: [] }

/** A write to one shard was carried out at its stamp. */
export const accountWrite = ({ runs, partial }: Accounted, stamp: Revision): Accounted => ({
  runs: withRevision(runs, stamp),
  partial,
})

/** A transaction has ended in `group`. Its revision is accounted for once it has in all participants and their heirs. */
export function accountEnd(accounted: Accounted, group: GroupId, ended: Omit<Ended, 'state'>): Accounted {
  const { released, outcome, heirs } = ended
  if (released === null || outcome?.kind !== 'commit') return accounted
  const { runs, partial } = accounted
  const { revision } = outcome
  const at = partial.findLastIndex(other => other.revision === revision)
  const before: PartlyApplied =
    at < 0 ? { revision, waiting: released.participants, applied: [] } : partial[at]!
  const newHeirs = heirs.filter(heir => !before.applied.includes(heir))
  const waiting = before.waiting.concat(newHeirs).filter(shard => shard !== group)
  const applied = withLast(before.applied, group)
  const others = at < 0 ? partial : partial.toSpliced(at, 1)
  return waiting.length === 0
    ? { runs: withRevision(runs, revision), partial: others }
    : { runs, partial: bounded(withLast(others, { revision, waiting, applied })) }
}

/**
 * How far a replica of this node is resolved, given that it is resolved up to `resolved`: to the end of the run that follows. It
 * stops at a gap, where a write may still come.
 */
export function resolvedByNode({ runs }: Accounted, resolved: Revision): Revision {
  const at = lastAtOrBelow(runs, resolved + 1)
  return at < 0 ? resolved : Math.max(resolved, runs[at]!.last)
}

function withRevision(runs: readonly Run[], revision: Revision): readonly Run[] {
  const at = lastAtOrBelow(runs, revision)
  const below = at < 0 ? undefined : runs[at]
  const above = runs[at + 1]
  if (below !== undefined && below.last >= revision) return runs
  const joinsBelow = below?.last === revision - 1
  const joinsAbove = above?.first === revision + 1
  const run = { first: joinsBelow ? below.first : revision, last: joinsAbove ? above.last : revision }
  return bounded(runs.toSpliced(joinsBelow ? at : at + 1, Number(joinsBelow) + Number(joinsAbove), run))
}

/** By halves: every read of an idle shard asks about a revision that may lie below all runs. */
function lastAtOrBelow(runs: readonly Run[], revision: Revision): number {
  let low = 0
  let high = runs.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (runs[middle]!.first <= revision) low = middle + 1
    else high = middle
  }
  return low - 1
}

/** Forgetting is safe: it leaves a gap, and a shard asks its leader about that. */
const bounded = <Item>(items: readonly Item[]): readonly Item[] =>
  items.length > LIMITS.accountedMax ? items.slice(1) : items
