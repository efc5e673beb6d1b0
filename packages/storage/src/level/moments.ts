import type { StoreAnswer, StoreNeed, StorePage, StoreScan } from '@kvorum/model'
import { readPage, readPages, type Database, type Snapshot } from './page.js'
import { PinnedReader } from './pinnedReader.js'
import type { ScanCache } from './scanCache.js'
import { SharedPages } from './sharedPages.js'
import type { HeldTables, TableGuard } from './tableGuard.js'
import { completed, unanswered, type TableReader } from './tableReader.js'

/**
 * The states of the store that somebody reads. All who begin between the ends of two batches share one.
 *
 * A snapshot of LevelDB must be gone before later writes become a table. For a snapshot, a merge keeps several versions of a key,
 * and may end a table between them. LevelDB 1.20 can then move the newer version down a level without the older one: gets find
 * the old value, and a deleted row can come back. So a moment that lasts that long is pinned by iterators instead.
 */
export class Moments {
  readonly #db: Database
  readonly #guard: TableGuard
  readonly #cache: ScanCache
  readonly #shared = new SharedPages<Moment>()
  readonly #open = new Set<Moment>()
  #present: Moment | null = null

  constructor(db: Database, guard: TableGuard, cache: ScanCache) {
    this.#db = db
    this.#guard = guard
    this.#cache = cache
  }

  /** Has every batch that has ended, and no other. The caller releases it. */
  holdPresent(): Moment {
    if (this.#present?.isHeld === true) return this.#present.hold()
    const moment: Moment = new Moment(this.#db, this.#guard, this.#cache, this.#shared, () => {
      this.#open.delete(moment)
      this.#shared.forget(moment)
    })
    this.#open.add(moment)
    this.#present = moment
    return moment.hold()
  }

  /** Writes a batch. A snapshot taken meanwhile might have it or not, so readers get one from before, which agrees with the cache. */
  async during<Value>(write: () => Promise<Value>): Promise<Value> {
    const before = this.holdPresent()
    try {
      const value = await write()
      this.#cache.batchEnded()
      return value
    } catch (error) {
      this.#cache.batchFailed()
      throw error
    } finally {
      this.#present = null
      before.release()
    }
  }

  /** Between two batches. Afterwards LevelDB has no snapshot that lacks a write. */
  async endOldSnapshots(): Promise<void> {
    const old = [...this.#open].filter(moment => moment !== this.#present)
    await Promise.all(old.map(moment => moment.endSnapshot()))
  }

  /** Waits for the fetches under way. All moments must have been released. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#open].map(moment => moment.close()))
  }
}

const NOTHING: StoreAnswer = { values: [], pages: [] }

export class Moment {
  readonly #db: Database
  readonly #guard: TableGuard
  readonly #cache: ScanCache
  readonly #shared: SharedPages<Moment>
  readonly #closed: () => void
  readonly #snapshot: Snapshot
  /** The last one that the snapshot has. */
  readonly #batch: number
  readonly #fetches = new Set<Promise<StoreAnswer>>()
  #pinned: { readonly reader: PinnedReader; readonly tables: HeldTables } | null = null
  #holders = 0
  #snapshotEnd: Promise<void> | null = null
  #end: Promise<void> | null = null

  constructor(
    db: Database,
    guard: TableGuard,
    cache: ScanCache,
    shared: SharedPages<Moment>,
    closed: () => void,
  ) {
    this.#db = db
    this.#guard = guard
    this.#cache = cache
    this.#shared = shared
    this.#closed = closed
    this.#snapshot = db.snapshot()
    this.#batch = cache.lastBatch
  }

  get isHeld(): boolean {
    return this.#holders > 0
  }

  hold(): this {
    this.#holders++
    return this
  }

  /** Fetches under way finish. */
  release(): void {
    if (--this.#holders === 0) this.close().catch(() => undefined)
  }

  /** Only while it is held, and with `reader` only while it is the present. */
  async fetch(need: StoreNeed, reader?: TableReader): Promise<StoreAnswer> {
    const answer = reader === undefined ? this.#answer(need) : this.#answerWith(reader, need)
    this.#fetches.add(answer)
    try {
      return await answer
    } finally {
      this.#fetches.delete(answer)
    }
  }

  endSnapshot(): Promise<void> {
    if (this.#snapshotEnd !== null) return this.#snapshotEnd
    if (this.isHeld)
      this.#pinned = { reader: new PinnedReader(this.#db, this.#snapshot), tables: this.#guard.hold() }
    return (this.#snapshotEnd = Promise.allSettled(this.#fetches).then(() => this.#snapshot.close()))
  }

  close(): Promise<void> {
    return (this.#end ??= this.#close().finally(this.#closed))
  }

  async #close(): Promise<void> {
    await this.endSnapshot()
    if (this.#pinned === null) return
    await Promise.allSettled(this.#fetches)
    this.#pinned.tables.release()
    await this.#pinned.reader.close()
  }

  async #answerWith(reader: TableReader, { gets, scans }: StoreNeed): Promise<StoreAnswer> {
    const known = await reader.get(gets)
    const { values, pages } = await this.#answer({ gets: unanswered(gets, known), scans })
    return { values: completed(known, values), pages }
  }

  async #answer({ gets, scans }: StoreNeed): Promise<StoreAnswer> {
    this.#guard.prepare()
    if (gets.length === 0 && scans.length === 1 && scans[0]!.shared === true) return this.#share(scans[0]!)
    if (!scans.some(scan => scan.cached === true)) return this.#read({ gets, scans })
    const cached = await this.#cache.readAll(scans, this.#batch)
    const missed = scans.filter((_, at) => cached[at] === null)
    const { values, pages } =
      gets.length + missed.length === 0 ? NOTHING : await this.#read({ gets, scans: missed })
    for (const [at, scan] of missed.entries()) this.#cache.keep(scan, pages[at]!, this.#batch)
    let next = 0
    return { values, pages: cached.map(page => page ?? pages[next++]!) }
  }

  async #share(scan: StoreScan): Promise<StoreAnswer> {
    const read = async (wider: StoreScan): Promise<StorePage> =>
      (await this.#read({ gets: [], scans: [wider] })).pages[0]!
    return { values: [], pages: [await this.#shared.read(this, scan, read)] }
  }

  async #read({ gets, scans }: StoreNeed): Promise<StoreAnswer> {
    const [db, snapshot, pinned] = [this.#db, this.#snapshot, this.#pinned]
    const values =
      gets.length === 0 ? [] : await (pinned?.reader.get(gets) ?? db.getMany([...gets], { snapshot }))
    const { pages, ran } = await readPages(
      scans,
      scan => pinned?.reader.readPage(scan) ?? readPage(db, scan, snapshot),
    )
    await this.#guard.verify({ gets, scans: ran.scans }, ran.pages, pinned?.tables)
    return { values: values.map(value => value ?? null), pages }
  }
}
