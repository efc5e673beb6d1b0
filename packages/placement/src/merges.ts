import {
  ByteReader,
  ByteWriter,
  groupId,
  META_GROUP,
  ok,
  refuse,
  type Epoch,
  type GroupId,
  type Level,
  type NodeId,
  type Reply,
  type Result,
} from '@kvorum/model'
import type { MetaSection } from './metaSections.js'
import type { MetaState } from './metaState.js'
import { isBusy, wantedNodes } from './placing.js'
import { checkShardMap, descriptorOf } from './shardMap.js'

/**
 * A merge that has begun. There is one at a time, and it is never taken back: the leader of the left shard carries it out.
 *
 *     mergeShards --> pending --(the right shard is frozen, the left one absorbs it)--> finishMerge --> the map has one
 */
export interface Merge {
  /** Keeps its group. */
  readonly left: GroupId
  readonly right: GroupId
  /** Of the merged shard, above those of both. */
  readonly epoch: Epoch
}

export type MergeCommandOfMeta =
  /** The two may be named in either order. */
  | { readonly kind: 'mergeShards'; readonly groups: readonly [GroupId, GroupId] }
  | { readonly kind: 'finishMerge'; readonly right: GroupId }

export const MERGES_FROM_LEVEL: Level = 7

const DONE = ok<Reply>({ kind: 'done' })

export function beginMerge(state: MetaState, groups: readonly [GroupId, GroupId]): Result<Reply> {
  const { shards, version } = state.shards
  const places = groups.map(group => shards.findIndex(shard => shard.group === group))
  const [first, second] = [Math.min(...places), Math.max(...places)]
  if (first < 0) return refuse('shardNotFound')
  const [left, right] = [shards[first]!, shards[second]!]
  if (state.merge !== null) return refuse('shardBusy', { detail: 'another merge has not finished yet' })
  const busy = groups.find(group => isBusy(state, group))
  if (busy !== undefined) return refuse('shardBusy', { detail: `shard ${busy} is being split or moved` })
  const detail = whyApart(shards, left, right, ({ group }) => wantedNodes(state, group))
  if (detail !== null) return refuse('mergeRefused', { detail })
  state.merge = { left: left.group, right: right.group, epoch: Math.max(left.epoch, right.epoch) + 1 }
  // A node that starts with the first map would create the right shard again when it finds no rows of it.
  state.shards = { shards, version: version + 1 }
  return DONE
}

/** Null: the two are neighbours in `shards`, and on the same members. */
export function whyApart<Shard extends { readonly group: GroupId }>(
  shards: readonly Shard[],
  one: Shard,
  other: Shard,
  nodesOf: (shard: Shard) => readonly NodeId[],
): string | null {
  if (one === other) return `shard ${one.group} is named twice`
  const both = `shards ${one.group} and ${other.group}`
  if (Math.abs(shards.indexOf(one) - shards.indexOf(other)) > 1) return `${both} are not next to each other`
  return nodesOf(one).join() === nodesOf(other).join()
    ? null
    : `${both} are on different members; move their replicas to the same ones first`
}

export function finishMerge(state: MetaState, right: GroupId): Result<Reply> {
  const { merge, placement } = state
  if (merge?.right !== right) return DONE
  const stays = ({ group }: { readonly group: GroupId }): boolean => group !== right
  const { end } = state.shards.shards.find(shard => !stays(shard))!.range
  const shards = state.shards.shards
    .filter(stays)
    .map(shard =>
      shard.group === merge.left ? { ...shard, epoch: merge.epoch, range: { ...shard.range, end } } : shard,
    )
  state.shards = { version: state.shards.version + 1, shards }
  checkShardMap(state.shards)
  state.placement = {
    ...placement,
    shards: placement.shards.filter(stays),
    former: placement.former.filter(stays),
  }
  state.heldLeaders = state.heldLeaders.filter(stays)
  state.merge = null
  return DONE
}

/** Whether the shard was merged into another one. Numbers are given once, so this never becomes false again. */
export function wasAbsorbed(
  { level, shards: map, nextGroup, operations }: MetaState,
  group: GroupId,
): boolean {
  if (level < MERGES_FROM_LEVEL || group === META_GROUP || group >= nextGroup) return false
  return descriptorOf(map, group) === undefined && !operations.some(({ right }) => right === group)
}

export const MERGE_SECTION: MetaSection = {
  tag: 12,
  level: MERGES_FROM_LEVEL,
  encode: ({ merge }) =>
    merge === null
      ? null
      : new ByteWriter().varint(merge.left).varint(merge.right).varint(merge.epoch).finish(),
  decode: (state, bytes) => {
    const input = new ByteReader(bytes)
    state.merge = { left: groupId(input.varint()), right: groupId(input.varint()), epoch: input.varint() }
    input.end()
  },
}
