/** Null if there is no result in time. The work itself is not cancelled. */
export async function within<Value>(ms: number, work: Promise<Value>): Promise<Value | null> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<null>(resolve => (timer = setTimeout(resolve, ms, null)))
  return Promise.race([work, late]).finally(() => clearTimeout(timer))
}

const CALLS_MAX = 32

/** Works on a bounded number of items at a time. */
export async function forAll<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  const rest = items.values()
  const worker = async (): Promise<void> => {
    for (const item of rest) await work(item)
  }
  await Promise.all(Array.from({ length: Math.min(CALLS_MAX, items.length) }, worker))
}
