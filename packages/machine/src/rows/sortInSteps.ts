import { LIMITS } from '@kvorum/model'
import { NO_NEED, type Step } from './step.js'

type Order<Item> = (a: Item, b: Item) => number

/** Merging compares each item once, and sorting about ten times. */
const MERGE_STEP_ITEMS = 8 * LIMITS.sortStepItems

/** What `toSorted` returns, with pauses where the list is long. Nobody may change `items` meanwhile. */
export function* sortInSteps<Item>(items: readonly Item[], order: Order<Item>): Step<Item[]> {
  if (items.length <= LIMITS.sortStepItems) return items.toSorted(order)
  const half = items.length >> 1
  const left = yield* sortInSteps(items.slice(0, half), order)
  yield NO_NEED
  const right = yield* sortInSteps(items.slice(half), order)
  return order(left.at(-1)!, right[0]!) <= 0 ? left.concat(right) : yield* merge(left, right, order)
}

function* merge<Item>(left: readonly Item[], right: readonly Item[], order: Order<Item>): Step<Item[]> {
  const merged: Item[] = []
  let inLeft = 0
  let inRight = 0
  while (inLeft < left.length && inRight < right.length) {
    if (merged.length % MERGE_STEP_ITEMS === 0) yield NO_NEED
    merged.push(order(left[inLeft]!, right[inRight]!) <= 0 ? left[inLeft++]! : right[inRight++]!)
  }
  return merged.concat(left.slice(inLeft), right.slice(inRight))
}
