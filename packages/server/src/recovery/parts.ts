import {
  compareBytes,
  equalBytes,
  isSameRange,
  rangeContains,
  type GroupId,
  type KeyRange,
} from '@kvorum/model'
import { SPLIT_BASE, type Machine } from '@kvorum/machine'
import type { ShardDescriptor } from '@kvorum/placement'
import { hasQuorum } from '@kvorum/raft'
import type { Replica } from './replica.js'

/** A range of keys, and the best copy of it that is left. */
export interface Part {
  readonly group: GroupId
  readonly range: KeyRange
  /** Null: none is left. */
  readonly replica: Replica | null
  /** The lost members cannot have committed anything that it lacks. */
  readonly hasAllEntries: boolean
}

type Position = Pick<Machine, 'applied' | 'appliedTerm'>

/** The most recent log first, as in an election: it has every committed entry that the others have. */
export const byRecency = (a: Position, b: Position): number =>
  b.appliedTerm - a.appliedTerm || b.applied - a.applied

/** Parts that cover all keys once, in their order. Survivors may disagree on the shards: some have missed splits or merges. */
export function chooseParts(replicas: readonly Replica[], map: readonly ShardDescriptor[]): Part[] {
  const ranked = bestOfEachShard(replicas)
  const parts: Omit<Part, 'hasAllEntries'>[] = []
  for (const range of cutAtBorders([...map, ...ranked.map(({ shard }) => shard)].map(each => each.range))) {
    const replica = ranked.find(({ shard }) => rangeContains(shard.range, range.start)) ?? null
    const { group } = replica ?? map.find(shard => rangeContains(shard.range, range.start))!
    const before = parts.at(-1)
    const start =
      before?.group === group && before.replica === replica ? parts.pop()!.range.start : range.start
    parts.push({ group, replica, range: { start, end: range.end } })
  }
  return parts.map(part => {
    const { replica, range } = part
    const isCurrent =
      replica !== null && isSameRange(range, replica.shard.range) && replica.transactions.frozen !== true
    return { ...part, hasAllEntries: isCurrent && wasInEveryMajority(replica, replicas) }
  })
}

/** Where two have the same keys, the one to prefer comes first: each split and merge gives them a higher epoch. */
function bestOfEachShard(replicas: readonly Replica[]): Replica[] {
  const best = new Map<GroupId, Replica>()
  // A half has a higher number than its parent. It is a last resort if a better log does not have that split.
  const doubt = ({ doubtfulParent: parent, shard }: Replica): number =>
    Number(parent !== null && best.get(parent.group) !== parent && shard.applied === SPLIT_BASE.index)
  for (const group of [...new Set(replicas.map(each => each.group))].sort((a, b) => a - b)) {
    const [first] = replicas
      .filter(each => each.group === group)
      .sort((a, b) => byRecency(a.shard, b.shard) || doubt(a) - doubt(b) || b.exactUpTo - a.exactUpTo)
    best.set(group, first!)
  }
  return [...best.values()].sort(
    (a, b) => doubt(a) - doubt(b) || b.shard.epoch - a.shard.epoch || b.group - a.group,
  )
}

function cutAtBorders(ranges: readonly KeyRange[]): KeyRange[] {
  return ranges
    .flatMap(({ start, end }) => (end === null ? [start] : [start, end]))
    .sort(compareBytes)
    .filter((key, at, keys) => at === 0 || !equalBytes(key, keys[at - 1]!))
    .map((start, at, keys) => ({ start, end: keys[at + 1] ?? null }))
}

/** Whether a survivor had to take part in each of the shard's decisions. */
function wasInEveryMajority({ group, configs }: Replica, replicas: readonly Replica[]): boolean {
  const left = replicas
    .filter(each => each.group === group && each.hasWholeLog)
    .map(({ survivor }) => survivor.node)
  return (
    configs.length > 0 &&
    configs.every(config => {
      const lost = config.replicas.filter(({ node }) => !left.includes(node))
      return !hasQuorum(config, new Set(lost.map(({ id }) => id)))
    })
  )
}
