/** Sorts in place. V8's `sort` allocates a kilobyte even for two items, and the keys of most transactions are in order already. */
export function inOrder<Item>(items: Item[], compare: (a: Item, b: Item) => number): Item[] {
  for (let at = 1; at < items.length; at++)
    if (compare(items[at - 1]!, items[at]!) > 0) return items.sort(compare)
  return items
}
