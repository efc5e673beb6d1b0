import { ByteWriter, joinSums, NO_SUM, replaceBeginning, type Checksum, type Sum } from '@kvorum/model'

/**
 * The checksum of a list's encoded items. After a change only new items are encoded, and the checksum follows
 * from the old one. Items are immutable, and compared by identity.
 */
export interface SummedList<Item> {
  readonly items: readonly Item[]
  /** One for each item. */
  readonly parts: readonly Sum[]
  readonly sum: Sum
}

export const EMPTY_LIST: SummedList<never> = { items: [], parts: [], sum: NO_SUM }

export type WriteItem<Item> = (out: ByteWriter, item: Item) => unknown

/** Costs least where items are appended, or leave near the front. */
export function changeList<Item>(
  before: SummedList<Item>,
  items: readonly Item[],
  write: WriteItem<Item>,
  checksum: Checksum,
): SummedList<Item> {
  if (items === before.items) return before
  const { head, tail } = sharedEnds(before.items, items)
  const oldEnd = before.items.length - tail
  const added = items.slice(head, items.length - tail).map(item => {
    const known = before.items.indexOf(item, head)
    return known < 0 ? sumOf(item, write, checksum) : before.parts[known]!
  })
  const front = head === before.items.length ? before.sum : joinParts(NO_SUM, before.parts, 0, head)
  const old = joinParts(front, before.parts, head, oldEnd)
  return {
    items,
    parts: before.parts.toSpliced(head, oldEnd - head, ...added),
    sum: replaceBeginning(before.sum, old, joinParts(front, added, 0, added.length)),
  }
}

/** How many items two lists have in common at their front, and how many of the others at their back. */
function sharedEnds<Item>(a: readonly Item[], b: readonly Item[]): { head: number; tail: number } {
  const most = Math.min(a.length, b.length)
  let head = 0
  while (head < most && a[head] === b[head]) head++
  let tail = 0
  while (head + tail < most && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++
  return { head, tail }
}

/** Grows to the largest item, which is about the size of a request. */
const SCRATCH = new ByteWriter()

export function sumOf<Item>(item: Item, write: WriteItem<Item>, checksum: Checksum): Sum {
  write(SCRATCH.clear(), item)
  return SCRATCH.sum(checksum)
}

function joinParts(front: Sum, parts: readonly Sum[], from: number, to: number): Sum {
  let sum = front
  for (let at = from; at < to; at++) sum = joinSums(sum, parts[at]!)
  return sum
}
