import { compareBytes, equalBytes, type StorePage, type StoreScan } from '@kvorum/model'
import { TABLES } from '@kvorum/machine'
import { Cursor, END, Gaps } from './cursor.js'
import { fillPage, type Database, type Snapshot } from './page.js'

/** Every step of a cursor waits for the event loop, so many go side by side. Few scans go backwards. */
const FORWARD_CURSORS = 32
const REVERSE_CURSORS = 2
const GETS_OF_A_CURSOR_MIN = 4

/** A cursor does not stop at the end of a scan, and many scans have only a few rows. */
const FIRST_ROWS_MAX = 16

/**
 * Reads the moment of a snapshot after that is closed. An iterator of LevelDB holds on to the write buffers and tables that it
 * began with, so merges need not keep anything for it. No more iterators can be made later.
 */
export class PinnedReader {
  readonly #forward: readonly Cursor[]
  readonly #reverse: readonly Cursor[]
  readonly #gaps = new Gaps()
  readonly #starts = new Map<number | undefined, { readonly cursor: Cursor; found: Promise<void> | null }>()
  #uses = 0

  constructor(db: Database, snapshot: Snapshot) {
    const gaps = this.#gaps
    for (const table of Object.values(TABLES))
      this.#starts.set(table, { cursor: new Cursor(db, snapshot, gaps, Buffer.of(table)), found: null })
    this.#forward = Array.from({ length: FORWARD_CURSORS }, () => new Cursor(db, snapshot, gaps))
    this.#reverse = Array.from({ length: REVERSE_CURSORS }, () => new Cursor(db, snapshot, 'reverse'))
  }

  async get(keys: readonly Uint8Array[]): Promise<(Uint8Array | null)[]> {
    for (const table of new Set(keys.map(key => key[0]))) await this.#findStart(table)
    const share = Math.max(GETS_OF_A_CURSOR_MIN, Math.ceil(keys.length / FORWARD_CURSORS))
    const parts: Promise<(Uint8Array | null)[]>[] = []
    for (let at = 0; at < keys.length; at += share)
      parts.push(this.#next(this.#forward).use(cursor => getEach(cursor, keys.slice(at, at + share))))
    return (await Promise.all(parts)).flat()
  }

  async readPage(scan: StoreScan): Promise<StorePage> {
    if (!scan.reverse) await this.#findStart(scan.gte[0])
    return this.#next(scan.reverse ? this.#reverse : this.#forward).use(cursor => scanWith(cursor, scan))
  }

  async close(): Promise<void> {
    for (const cursor of [...this.#forward, ...this.#reverse]) await cursor.close()
    for (const { cursor } of this.#starts.values()) await cursor.close()
  }

  /** A compaction leaves its deleted rows at the start of a kind of rows. Only an iterator's first read skips them off the main thread. */
  async #findStart(table: number | undefined): Promise<void> {
    const start = this.#starts.get(table)
    if (start === undefined) return
    start.found ??= start.cursor
      .use(cursor => cursor.readOn(1))
      .then(([first]) => this.#gaps.add(Buffer.of(table!), first?.[0] ?? END))
    await start.found
  }

  #next(cursors: readonly Cursor[]): Cursor {
    return cursors[this.#uses++ % cursors.length]!
  }
}

async function getEach(cursor: Cursor, keys: readonly Uint8Array[]): Promise<(Uint8Array | null)[]> {
  const values: (Uint8Array | null)[] = []
  for (const key of keys) {
    const [found] = await cursor.readFrom(key, 1)
    values.push(found !== undefined && equalBytes(found[0], key) ? found[1] : null)
  }
  return values
}

function scanWith(cursor: Cursor, scan: StoreScan): Promise<StorePage> {
  const { gte, lt, reverse } = scan
  const isPast = (key: Uint8Array): boolean =>
    reverse ? compareBytes(key, gte) < 0 : compareBytes(key, lt) >= 0
  let phase: 'first' | 'more' | 'over' = 'first'
  return fillPage(scan, async rowsMax => {
    if (phase === 'over') return []
    const items = await (phase === 'more'
      ? cursor.readOn(rowsMax)
      : cursor.readFrom(reverse ? lt : gte, Math.min(rowsMax, FIRST_ROWS_MAX)))
    phase = items.length === 0 || isPast(items.at(-1)![0]) ? 'over' : 'more'
    return phase === 'more' ? items : items.filter(([key]) => !isPast(key))
  })
}
