import {
  LIMITS,
  successor,
  type StoreAnswer,
  type StoreNeed,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'

export type Fetch = (need: StoreNeed) => Promise<StoreAnswer>

const PAGE = { reverse: false, values: true, rowsMax: LIMITS.pageRowsMax, bytesMax: LIMITS.pageBytesMax }

/** All rows of a range of the state store, a page at a time. */
export async function* rowPages(
  fetch: Fetch,
  range: Pick<StoreScan, 'gte' | 'lt'>,
): AsyncGenerator<readonly StoreRow[], void, undefined> {
  for (let { gte } = range; ;) {
    const { rows, more } = (await fetch({ gets: [], scans: [{ ...PAGE, ...range, gte }] })).pages[0]!
    yield rows
    const last = rows.at(-1)
    if (!more || last === undefined) return
    gte = successor(last.key)
  }
}
