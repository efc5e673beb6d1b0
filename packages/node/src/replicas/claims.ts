import { rangeContains, rangesOverlap, type GroupId, type KeyRange } from '@kvorum/model'
import { descriptorOf, routeRanges, type PlacedShard, type ShardMap } from '@kvorum/placement'
import { areClaimsKnown, hasState } from '../state/groupMachine.js'
import type { Group, NodeState } from '../state/state.js'
import { metaOf } from '../state/membership.js'

/** What a replica has that waits for its first snapshot: rows of no key. */
export const NO_KEYS: KeyRange = { start: new Uint8Array(0), end: new Uint8Array(0) }

/** The keys that other replicas of this node have, or may have, rows of; also those that left and are not cleared yet. */
function claimsOfOthers({ replicas, groups }: NodeState, besides: GroupId | null): KeyRange[] {
  const claims: KeyRange[] = []
  for (const { phase, range } of replicas.retired.values()) if (phase === 'clearing') claims.push(range)
  for (const { id, range } of groups.values()) if (id !== besides && range !== null) claims.push(range)
  return claims
}

export const isTaken = (state: NodeState, range: KeyRange, besides: GroupId): boolean =>
  claimsOfOthers(state, besides).some(claim => rangesOverlap(claim, range))

/** The shards of the map with keys that a replica of this node has, or may have, rows of. */
export const takenShards = (state: NodeState, map: ShardMap): ReadonlySet<GroupId> =>
  new Set(routeRanges(map, claimsOfOthers(state, null)).map(({ shard }) => shard.group))

/** Deleting the rows of these keys would lose data. */
export const isServedByOther = ({ groups }: NodeState, range: KeyRange, besides: GroupId): boolean =>
  [...groups.values()].some(
    other => other.id !== besides && hasState(other) && rangesOverlap(other.machine.shard!.range, range),
  )

/** Older releases could leave a mark in the store that names keys which have gone to another replica since. */
export const keysToClear = (state: NodeState, range: KeyRange, group: GroupId): KeyRange =>
  isServedByOther(state, range, group) ? NO_KEYS : range

/** Also those that moved away have been found: their rows may still have to be cleared. */
export const mayClaimMore = (state: NodeState): boolean =>
  areClaimsKnown(state) && (state.replicas.marks === 'read' || metaOf(state)?.placement.shards.length === 0)

/**
 * Gives a replica that has lost its range all keys that it may have rows of, before these rows are cleared. The map alone
 * cannot tell: it may be ahead of the splits that were applied here, or behind them. But the first key of a shard never
 * changes, and its rows end where those of the next replica begin. False: it is too early to tell.
 */
export function reclaimRange(state: NodeState, group: Group): boolean {
  if (!group.rangeLost) return true
  const start = descriptorOf(state.shards, group.id)?.range.start
  if (start === undefined || !areClaimsKnown(state)) return false
  let range: KeyRange = { start, end: null }
  for (const claim of claimsOfOthers(state, group.id))
    if (rangesOverlap(claim, range))
      range = rangeContains(claim, start) ? NO_KEYS : { start, end: claim.start }
  group.range = range
  group.rangeLost = false
  return true
}

/** The shard is moving, and this node was one of its voters. One that has missed the shard's split votes before it has any state. */
export function isStillListed(state: NodeState, { group, settled }: PlacedShard): boolean {
  const meta = metaOf(state)
  if (settled || meta === null) return false
  return descriptorOf(meta.shards, group)?.replicas.some(({ node }) => node === state.options.self) === true
}
