import {
  assert,
  compareBytes,
  compareEnds,
  inOrder,
  intersectRanges,
  isEmptyRange,
  isPoint,
  rangeContains,
  type Epoch,
  type GroupId,
  type KeyRange,
  type Replica,
} from '@kvorum/model'

/**
 * Which group owns which keys. The map is a value: every change makes a new one with a higher version.
 *
 *     key or range --> routeRanges(map) --> parts, one per shard --> (answers) --> merge
 */
export interface ShardDescriptor {
  readonly group: GroupId
  readonly range: KeyRange
  /** Grows with every change of this shard's range; requests carry the one they were routed with. */
  readonly epoch: Epoch
  /**
   * The replicas that the shard was made with, or that it had when it was last as wanted: where to ask for it. The
   * group's own configuration says who takes part.
   */
  readonly replicas: readonly Replica[]
}

export interface ShardMap {
  readonly version: number
  /** Sorted by range start; together they cover every key exactly once (I43). */
  readonly shards: readonly ShardDescriptor[]
}

/** Version of the map that a cluster begins with. */
export const FIRST_MAP = 1

/** What is wrong with a map (I43), or null. */
export function shardMapProblem(map: ShardMap): string | null {
  let at: Uint8Array | null = new Uint8Array(0)
  for (const { group, range } of map.shards) {
    if (at === null || compareBytes(range.start, at) !== 0 || isEmptyRange(range))
      return `shard map ${map.version} has a gap or an overlap at group ${group}`
    at = range.end
  }
  return at === null ? null : `shard map ${map.version} ends before the keyspace does`
}

export function checkShardMap(map: ShardMap): void {
  const problem = shardMapProblem(map)
  assert(problem === null, () => problem ?? '')
}

const byGroup = new WeakMap<ShardMap, ReadonlyMap<GroupId, ShardDescriptor>>()

/** Undefined: the map has no such shard. The first question to a map builds an index for all later ones. */
export function descriptorOf(map: ShardMap, group: GroupId): ShardDescriptor | undefined {
  let index = byGroup.get(map)
  if (index === undefined) byGroup.set(map, (index = new Map(map.shards.map(shard => [shard.group, shard]))))
  return index.get(group)
}

/** Where the shard is that owns `key`. */
function indexAt({ shards }: ShardMap, key: Uint8Array): number {
  let low = 0
  let high = shards.length - 1
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (compareBytes(shards[middle]!.range.start, key) <= 0) low = middle
    else high = middle - 1
  }
  return low
}

/** The shard that owns `key`. */
export function shardOf(map: ShardMap, key: Uint8Array): ShardDescriptor {
  const shard = map.shards[indexAt(map, key)]
  assert(
    shard !== undefined && rangeContains(shard.range, key),
    () => `no shard owns a key in map ${map.version}`,
  )
  return shard
}

export interface RoutePart {
  readonly shard: ShardDescriptor
  readonly ranges: readonly KeyRange[]
}

/** The shards that own keys of the range, in key order. */
export function shardsIn(map: ShardMap, range: KeyRange): readonly ShardDescriptor[] {
  const { shards } = map
  if (shards.length === 0 || isEmptyRange(range)) return []
  const last = range.end === null ? shards.length - 1 : indexAt(map, range.end)
  const endsBefore = compareEnds(shards[last]!.range.start, range.end) === 0
  return shards.slice(indexAt(map, range.start), endsBefore ? last : last + 1)
}

/** Only the first and the last shard can have keys outside the range. */
function routeRange(map: ShardMap, range: KeyRange): RoutePart[] {
  return shardsIn(map, range).map((shard, at, { length }) => ({
    shard,
    ranges: [at === 0 || at === length - 1 ? intersectRanges(range, shard.range) : shard.range],
  }))
}

/** Cuts ranges at the shards' borders. Parts come in key order; an empty list of ranges touches no shard. */
export function routeRanges(map: ShardMap, ranges: readonly KeyRange[]): RoutePart[] {
  const [only] = ranges
  if (ranges.length === 1 && map.shards.length > 0)
    return isPoint(only!) ? [{ shard: shardOf(map, only!.start), ranges }] : routeRange(map, only!)
  const touched = new Map<number, KeyRange[]>()
  for (const range of ranges) {
    for (let at = indexAt(map, range.start); at < map.shards.length; at++) {
      const shard = map.shards[at]!
      if (compareEnds(shard.range.start, range.end) >= 0) break
      const part = intersectRanges(range, shard.range)
      if (isEmptyRange(part)) continue
      const others = touched.get(at)
      if (others === undefined) touched.set(at, [part])
      else others.push(part)
    }
  }
  return inOrder([...touched.keys()], (a, b) => a - b).map(at => ({
    shard: map.shards[at]!,
    ranges: touched.get(at)!,
  }))
}

/** Splits the keyspace at `keys` (sorted, distinct, not empty), one range more than there are keys. */
export function rangesBetween(keys: readonly Uint8Array[]): KeyRange[] {
  const starts = [new Uint8Array(0), ...keys]
  return starts.map((start, i) => {
    const end = starts[i + 1] ?? null
    assert(end === null || compareEnds(start, end) < 0, () => 'split keys are not sorted')
    return { start, end }
  })
}
