import {
  EMPTY,
  intersectRanges,
  isEmptyRange,
  pointRange,
  rangeContains,
  type KeyRange,
  type Op,
} from '@kvorum/model'
import type { RpcName } from '@kvorum/protocol'
import { entryOf, larger, minus, NOTHING, plus, type Amount } from './amount.js'

/** Of calls that are one request to the node. */
export const mayAddKeys = (rpc: RpcName): boolean =>
  rpc === 'etcdserverpb.KV/Put' || rpc === 'etcdserverpb.KV/Txn'

/** What the keys of a range take now. */
export type Measure = (range: KeyRange) => Promise<Amount>

/** The most that the operation may add to `ranges`, whatever is there: of a transaction, the larger of both branches. */
export function mostAdded(op: Op, ranges: readonly KeyRange[]): Amount {
  switch (op.kind) {
    case 'put':
      // Who keeps the value has the key already.
      return op.ignoreValue || !holds(ranges, op.key) ? NOTHING : entryOf(op)
    case 'txn': {
      const sum = (ops: readonly Op[]): Amount =>
        ops.reduce((most, each) => plus(most, mostAdded(each, ranges)), NOTHING)
      return larger(sum(op.success), sum(op.failure))
    }
    default:
      return NOTHING
  }
}

/** What the operation adds, less what it replaces and deletes: of a transaction, in the branch that adds more. */
export async function growthOf(op: Op, ranges: readonly KeyRange[], measure: Measure): Promise<Amount> {
  switch (op.kind) {
    case 'put': {
      const added = mostAdded(op, ranges)
      return added === NOTHING ? NOTHING : minus(added, await measure(pointRange(op.key)))
    }
    case 'delete': {
      let growth = NOTHING
      for (const range of ranges) {
        const deleted = intersectRanges(op.range, range)
        if (!isEmptyRange(deleted)) growth = minus(growth, await measure(deleted))
      }
      return growth
    }
    case 'txn':
      return larger(
        await growthOfAll(op.success, ranges, measure),
        await growthOfAll(op.failure, ranges, measure),
      )
    default:
      return NOTHING
  }
}

/**
 * Deletes may overlap, but a key makes room once: what one operation may delete is hidden from the others, none of which
 * may put it. Nested transactions come last, because their deletes are not certain.
 */
async function growthOfAll(
  ops: readonly Op[],
  ranges: readonly KeyRange[],
  measure: Measure,
): Promise<Amount> {
  let growth = NOTHING
  let left = ranges
  for (const op of [
    ...ops.filter(({ kind }) => kind !== 'txn'),
    ...ops.filter(({ kind }) => kind === 'txn'),
  ]) {
    growth = plus(growth, await growthOf(op, left, measure))
    left = deletedBy(op).reduce(without, left)
  }
  return growth
}

function deletedBy(op: Op): readonly KeyRange[] {
  if (op.kind === 'txn') return [...op.success, ...op.failure].flatMap(deletedBy)
  return op.kind === 'delete' && !isEmptyRange(op.range) ? [op.range] : []
}

function without(ranges: readonly KeyRange[], { start, end }: KeyRange): readonly KeyRange[] {
  const around = [{ start: EMPTY, end: start }, ...(end === null ? [] : [{ start: end, end: null }])]
  return ranges
    .flatMap(range => around.map(side => intersectRanges(range, side)))
    .filter(part => !isEmptyRange(part))
}

export const holds = (ranges: readonly KeyRange[], key: Uint8Array): boolean =>
  ranges.some(range => rangeContains(range, key))
