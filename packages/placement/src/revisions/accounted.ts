import { LIMITS, type GroupId, type Revision, type ShardWrite } from '@kvorum/model'
import type { Ended } from './transactions.js'
import { withLast } from './withLast.js'

/**
 * The revisions that one node has applied completely, in whichever of its replicas. The oracle hands out no revision twice, so
 * nothing else can come at one of these, in any shard. The lists are long under load, so they are changed in place.
 */
export interface Accounted {
  /** Lowest first, with a gap after each. */
  readonly runs: Run[]
  /** Transactions that only some of their shards have applied on this node, lowest first. */
  readonly partial: PartlyApplied[]
}

interface Run {
  readonly first: Revision
  readonly last: Revision
}

interface PartlyApplied {
  /** Its revision, under the name that lets both lists be searched alike. */
  readonly first: Revision
  /** Participants, and heirs that are known so far, that have not applied it. */
  readonly waiting: readonly GroupId[]
  /** An heir may apply it before the shard that names the heir does. */
  readonly applied: readonly GroupId[]
}

/** Also what is left when a replica gets a new state: that may be from before a split whose right half applied some of them. */
export const noneAccounted = (): Accounted => ({ runs: [], partial: [] })

/** A write to one shard was carried out at its stamp. */
export const accountWrite = ({ runs }: Accounted, stamp: Revision): void => addRevision(runs, stamp)

/** A transaction has ended in `group`. Its revision is accounted for once it has in all participants and their heirs. */
export function accountEnd(accounted: Accounted, group: GroupId, ended: Omit<Ended, 'state'>): void {
  const { released, outcome, heirs } = ended
  if (released !== null && outcome?.kind === 'commit')
    account(accounted, group, outcome.revision, released.participants, heirs)
}

/** For a member that follows the shard. Null: the end committed nothing here. */
export const writeOfEnd = ({ released, outcome, heirs }: Omit<Ended, 'state'>): ShardWrite | null =>
  released === null || outcome?.kind !== 'commit'
    ? null
    : { revision: outcome.revision, shards: released.participants.concat(heirs) }

/** `group` has named a write. It is accounted for once all shards that any of them lists have named it. */
export const accountPart = (accounted: Accounted, group: GroupId, { revision, shards }: ShardWrite): void =>
  account(accounted, group, revision, [], shards)

/** The participants can be thousands. They are the same in all calls for a revision, so only the first one reads them. */
function account(
  { runs, partial }: Accounted,
  group: GroupId,
  revision: Revision,
  participants: readonly GroupId[],
  heirs: readonly GroupId[],
): void {
  const at = lastAtOrBelow(partial, revision)
  const isKnown = at >= 0 && partial[at]!.first === revision
  const before = isKnown ? partial[at]! : { waiting: participants, applied: [] as GroupId[] }
  const newHeirs = heirs.filter(heir => !before.applied.includes(heir))
  const waiting = before.waiting.concat(newHeirs).filter(shard => shard !== group)
  if (isKnown) partial.splice(at, 1)
  if (waiting.length === 0) return addRevision(runs, revision)
  partial.splice(isKnown ? at : at + 1, 0, {
    first: revision,
    waiting,
    applied: withLast(before.applied, group),
  })
  bound(partial)
}

/**
 * How far a replica of this node is resolved, given that it is resolved up to `resolved`: to the end of the run that follows. It
 * stops at a gap, where a write may still come.
 */
export function resolvedByNode({ runs }: Accounted, resolved: Revision): Revision {
  const at = lastAtOrBelow(runs, resolved + 1)
  return at < 0 ? resolved : Math.max(resolved, runs[at]!.last)
}

function addRevision(runs: Run[], revision: Revision): void {
  const at = lastAtOrBelow(runs, revision)
  const below = at < 0 ? undefined : runs[at]
  const above = runs[at + 1]
  if (below !== undefined && below.last >= revision) return
  const joinsBelow = below?.last === revision - 1
  const joinsAbove = above?.first === revision + 1
  const run = { first: joinsBelow ? below.first : revision, last: joinsAbove ? above.last : revision }
  if (joinsBelow !== joinsAbove) runs[joinsBelow ? at : at + 1] = run
  else if (joinsBelow) runs.splice(at, 2, run)
  else runs.splice(at + 1, 0, run)
  bound(runs)
}

/** By halves: every read of an idle shard asks about a revision that may lie below all runs. */
function lastAtOrBelow(sorted: readonly { readonly first: Revision }[], revision: Revision): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]!.first <= revision) low = middle + 1
    else high = middle
  }
  return low - 1
}

/** Forgetting is safe: it leaves a gap, and a shard asks its leader about that. */
function bound(items: unknown[]): void {
  if (items.length > LIMITS.accountedMax) items.shift()
}
