import { ok, refuse, type KeyValue, type RangeOp, type Result } from '@kvorum/model'
import type { Step } from '../rows/step.js'
import { chargeOf, isFiltered, matches, shown, type ChargedRange } from './answer.js'
import { type Best, createBest, inOrder, offer, orderOf } from './best.js'

/**
 * Everything that matches is sorted, then cut. With an order of `none` and a target other than the key etcd
 * cuts first, in key order and one beyond the limit, and sorts what is left; so do we.
 */
export interface Sorting {
  readonly op: RangeOp
  readonly budget: number
  readonly best: Best
  seen: number
  charge: number
  count: number
  keyBytes: number
  largestPair: number
}

export function createSorting(op: RangeOp, budget: number): Sorting {
  const best = createBest(orderOf(op), op.limit > 0 ? op.limit : Infinity)
  return { op, budget, best, seen: 0, charge: 0, count: 0, keyBytes: 0, largestPair: 0 }
}

export const isTooLarge = ({ charge, budget }: Sorting): boolean => charge > budget

export function sortPage(sorting: Sorting, page: readonly KeyValue[]): void {
  const { op, best } = sorting
  const cutFirst = op.order === 'none' && op.limit > 0 && !isFiltered(op)
  const keepValues = op.target === 'value' || !op.keysOnly
  sorting.count += page.length
  for (const kv of page) {
    if (isTooLarge(sorting)) return
    sorting.keyBytes += kv.key.length
    sorting.largestPair = Math.max(sorting.largestPair, kv.key.length + kv.value.length)
    if (!matches(op, kv)) continue
    if (cutFirst && sorting.seen > op.limit) continue
    sorting.seen++
    sorting.charge += offerCharged(best, keepValues ? kv : shown(op, kv), op)
  }
}

export function* finishSorting(sorting: Sorting): Step<Result<ChargedRange>> {
  if (isTooLarge(sorting)) return refuse('responseTooLarge')
  const { op, best, seen, charge, count } = sorting
  const kvs = (yield* inOrder(best)).map(kv => shown(op, kv))
  return ok({ reply: { kind: 'range', kvs, more: seen > kvs.length, count }, charge })
}

/** How the charge of the kept records changes. It follows the records in key order, not the pages. */
function offerCharged(best: Best, kv: KeyValue, op: RangeOp): number {
  const fallen = offer(best, kv)
  if (fallen === kv) return 0
  return chargeOf(shown(op, kv)) - (fallen === null ? 0 : chargeOf(shown(op, fallen)))
}
