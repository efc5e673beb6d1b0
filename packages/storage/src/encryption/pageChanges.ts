import { toKeyString, type StoreWrite } from '@kvorum/model'
import { rowsBytes, sortWrites } from './pageRows.js'
import { pageAt, type Page, type WrittenPage } from './pages.js'
import { isDue, isFull } from './pageWrites.js'

/** Bytes of pages that one batch may write as a whole: so many times its own, and this many in any case. */
const REWRITE_FACTOR = 4
const REWRITE_BYTES_LEAST = 8 * 1024 * 1024

/** Writes taken in before others get a turn. */
const SLICE_WRITES = 512

export const nextRound = (): Promise<void> => new Promise(resolve => setImmediate(resolve))

/** What a batch writes to one page, in the order of the keys. */
export interface Change {
  readonly page: Page
  readonly rows: readonly StoreWrite[]
}

export async function byPage(writes: Iterable<StoreWrite>, pages: readonly Page[]): Promise<Change[]> {
  const changed = new Map<Page, StoreWrite[]>()
  let count = 0
  for (const write of writes) {
    const page = pages[pageAt(pages, toKeyString(write.key))]!
    const known = changed.get(page)
    if (known === undefined) changed.set(page, [write])
    else known.push(write)
    if (++count % SLICE_WRITES === 0) await nextRound()
  }
  return Array.from(changed, ([page, rows]) => ({ page, rows: sortWrites(rows) }))
}

/** Bounds what a batch writes again of what was there: whatever is due then waits for the next one. */
export class RewriteRoom {
  #bytes: number

  constructor(changes: readonly Change[]) {
    const given = changes.reduce((sum, { rows }) => sum + rowsBytes(rows), 0)
    this.#bytes = Math.max(given * REWRITE_FACTOR, REWRITE_BYTES_LEAST)
  }

  /** Whether the page is to be written as a whole now. */
  allows(written: WrittenPage, rows: readonly StoreWrite[]): boolean {
    if (!isFull(written) && (this.#bytes <= 0 || !isDue(written, rows))) return false
    this.#bytes -= written.bytes + written.newBytes
    return true
  }
}
