/** `[...items, last]`, which would copy the list twice and reserve spare room. */
export const withLast = <Item>(items: readonly Item[], last: Item): readonly Item[] =>
  items.toSpliced(items.length, 0, last)
