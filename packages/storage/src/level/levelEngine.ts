import { ClassicLevel } from 'classic-level'
import { LIMITS } from '@kvorum/model'
import type { KeyRange, Millis, StoreAnswer, StoreNeed, StoreWrite } from '@kvorum/model'
import { EngineError, GETS_NOW_MAX } from '../engine.js'
import type { FoundStore, StateEngine, ViewId } from '../engine.js'
import { Batches } from './batches.js'
import { BufferedDeletes } from './bufferedDeletes.js'
import { cutBack, type CutBatches } from './cutBack.js'
import { hasLostCurrent } from './files.js'
import { ioError, openError, reasonOf } from './levelErrors.js'
import { LevelLogs } from './levelLogs.js'
import { claimInProcess } from './lock.js'
import { beginMerge, idleDeletes, type BegunMerge } from './manualMerge.js'
import { decodeMark, encodeMark, MARK_KEY } from './mark.js'
import { Moments, type Moment } from './moments.js'
import type { Database } from './page.js'
import { ReadAhead } from './readAhead.js'
import { ScanCache } from './scanCache.js'
import { rewriteOf, splitKeys } from './splitKeys.js'
import { Sweeper, type Stretch, type Sweep, type SweptStore } from './sweeper.js'
import { TableGuard } from './tableGuard.js'
import { completed, TableReader, unanswered } from './tableReader.js'
import { cutTornManifest } from './tornManifest.js'
import { WriteBuffer } from './writeBuffer.js'

export interface LevelOptions {
  /** Bytes of uncompressed blocks kept for reading. */
  readonly cacheBytes: number
  /** Bytes written before they become a sorted table, at most. */
  readonly writeBufferBytes: number
  /** Monotonic. Tells when a block of a table has to be verified again. */
  readonly clock: () => Millis
  /** Deleted rows that slow down scans are swept away, and this is told. Null: reading never rewrites the files. */
  readonly swept: ((sweep: Sweep) => void) | null
  /** Whether gets leave a slow disk to the thread pool (readAhead.ts). For a process that has other work meanwhile. */
  readonly readsAhead: boolean
}

export const LEVEL_OPTIONS: LevelOptions = {
  cacheBytes: 16 * 1024 * 1024,
  writeBufferBytes: 40 * 1024 * 1024,
  clock: () => performance.now(),
  swept: null,
  readsAhead: false,
}

/**
 * Members of a cluster write the same. With buffers of one size they would all merge their tables in the same moments, and
 * nobody could take the others' place.
 */
const WRITE_BUFFER_SHARE_MIN = 0.75

/**
 * Rows are written, checked and packed by blocks. Larger blocks pack better and make merges and scans cheaper, but a get reads a
 * whole one and unpacks half of it.
 */
const BLOCK_BYTES = 8 * 1024

/**
 * Tables, of 2 MB each, whose index and filter LevelDB keeps in memory. With its own limit of 1,000, reads of a store above 2 GB keep
 * opening tables. It takes at most a fifth of the file descriptors for them.
 */
const OPEN_TABLES_MAX = 8_192

/** The state store on LevelDB. */
export class LevelEngine implements StateEngine {
  readonly found: FoundStore
  readonly #db: Database
  readonly #batches: Batches
  readonly #logs: LevelLogs
  readonly #guard: TableGuard
  readonly #moments: Moments
  readonly #reader: TableReader
  readonly #buffer: WriteBuffer
  readonly #deletes = new BufferedDeletes()
  readonly #clock: () => Millis
  readonly #sweeper: Sweeper | null
  /** The first write of every batch. */
  #mark: Uint8Array
  readonly #views = new Map<ViewId, Moment>()
  #lastView = 0
  /** Batches one after the other: two at once could be written in any order. */
  #writes: Promise<unknown> = Promise.resolve()
  /**
   * A sweep's merge. LevelDB crashes if it fails to write a table of the buffer or to sync its log meanwhile, so it is asked
   * for neither: a full buffer waits, and only `#logs` syncs.
   */
  #merging: Promise<void> | null = null
  #failure: EngineError | null = null
  #closed = false
  #release = (): void => undefined

  private constructor(
    location: string,
    db: Database,
    guard: TableGuard,
    { writeBufferBytes, clock, swept, readsAhead }: LevelOptions,
    found: FoundStore,
  ) {
    this.#guard = guard
    this.#logs = new LevelLogs(location)
    this.#db = db
    const scanned = new ScanCache(LIMITS.scanCacheBytes)
    this.#moments = new Moments(db, guard, scanned)
    const ahead = readsAhead ? new ReadAhead(process.env['UV_THREADPOOL_SIZE']) : null
    this.#reader = new TableReader(guard, clock, ahead)
    this.#buffer = new WriteBuffer(writeBufferBytes)
    this.#clock = clock
    this.#sweeper = swept === null ? null : new Sweeper(this.#forSweeps(location), clock, swept)
    this.#batches = new Batches(
      () => db.batch(),
      write => {
        this.#buffer.add(write)
        this.#reader.add(write.key)
        scanned.add(write)
        if (write.value === null) this.#deletes.add(write.key)
      },
    )
    this.found = found
    this.#mark = encodeMark({ opens: true, start: found.lastStart ?? 0 })
  }

  static async open(location: string, options: Partial<LevelOptions> = {}): Promise<LevelEngine> {
    const attempt = async (): Promise<LevelEngine> => {
      // First: a database begins to open as soon as it is made.
      const cut = await cutBack(location)
      const all = { ...LEVEL_OPTIONS, ...options }
      const release = await claimInProcess(location)
      const guard = new TableGuard(location, all.clock)
      try {
        if (await hasLostCurrent(location))
          throw new EngineError(
            'corrupt',
            `The state store ${location} is damaged: its file CURRENT is missing.`,
          )
        await guard.holdTables()
        const engine = await LevelEngine.#open(location, all, cut, guard)
        engine.#release = release
        return engine
      } catch (error) {
        release()
        await guard.close()
        throw error
      }
    }
    try {
      return await attempt().catch(async (error: unknown) => {
        if (reasonOf(error) !== 'LEVEL_CORRUPTION' || !(await cutTornManifest(location))) throw error
        return attempt()
      })
    } catch (error) {
      throw openError(location, error)
    }
  }

  static async #open(
    location: string,
    options: LevelOptions,
    cut: CutBatches | null,
    guard: TableGuard,
  ): Promise<LevelEngine> {
    const split = await splitKeys(location)
    const writeBufferBytes = Math.round(
      options.writeBufferBytes * (1 - Math.random() * (1 - WRITE_BUFFER_SHARE_MIN)),
    )
    const db: Database = new ClassicLevel<Uint8Array, Uint8Array>(location, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      blockSize: BLOCK_BYTES,
      maxOpenFiles: OPEN_TABLES_MAX,
      cacheSize: options.cacheBytes,
      writeBufferSize: writeBufferBytes,
    })
    await db.open()
    try {
      guard.start()
      guard.verifyNow([MARK_KEY])
      const mark = await db.get(MARK_KEY)
      const lastStart = mark === undefined ? null : (decodeMark(mark)?.start ?? null)
      const engine = new LevelEngine(
        location,
        db,
        guard,
        { ...options, writeBufferBytes },
        { cut, lastStart },
      )
      await engine.#writeFirst(split)
      return engine
    } catch (error) {
      await db.close()
      throw error
    }
  }

  async #writeFirst(split: readonly Uint8Array[]): Promise<void> {
    try {
      await this.#write([], true)
      this.#mark = encodeMark({ opens: false, start: this.found.lastStart ?? 0 })
      for (const key of split)
        await this.#write([await rewriteOf(key, need => this.#fetchPresent(need))], false)
      if (split.length > 0) await this.#write([], true)
    } catch (error) {
      await this.#logs.close()
      throw error
    }
  }

  async begin(start: number): Promise<void> {
    this.#mark = encodeMark({ opens: false, start })
    await this.batch([], { sync: true })
  }

  batch(writes: Iterable<StoreWrite>, options: { readonly sync: boolean }): Promise<void> {
    return this.#inTurn(() => this.#write(writes, options.sync))
  }

  #inTurn<Value>(write: () => Promise<Value>): Promise<Value> {
    const written = this.#writes.then(async () => {
      this.#assertOpen()
      if (this.#failure !== null) throw this.#failure
      try {
        return await write()
      } catch (error) {
        throw (this.#failure = ioError('written', error))
      }
    })
    this.#writes = written.catch(() => undefined)
    return written
  }

  async #write(writes: Iterable<StoreWrite>, sync: boolean): Promise<void> {
    this.#guard.prepare()
    if (this.#buffer.mayBeFull) {
      await this.#merging
      await this.#moments.endOldSnapshots()
    }
    const options = { sync: sync && this.#merging === null, evenAlone: sync }
    const isWritten = await this.#moments.during(() =>
      this.#batches.write({ key: MARK_KEY, value: this.#mark }, writes, options),
    )
    if (!isWritten) return
    const logs = await (sync ? this.#logs.sync() : this.#logs.look())
    this.#buffer.written(logs.at(-1)!)
    this.#reader.written(logs.at(-1)!)
    this.#deletes.written(logs.at(-1)!)
  }

  #forSweeps(location: string): SweptStore {
    return {
      location,
      readPage: async scan => (await this.#fetchPresent({ gets: [], scans: [scan] })).pages[0]!,
      bytesOnDisk: ({ from, to }) => this.#db.approximateSize(from, to),
      bufferedDeletes: ({ from, to }) => this.#deletes.countBetween(from, to),
      tableStarts: ({ from, to }) => this.#guard.tables?.startsBetween(from, to) ?? [],
      merge: async stretch => (await this.#inTurn(() => this.#beginMerge(stretch))).merged,
    }
  }

  /** A merge first begins a new write buffer and log. Batches wait for that, or old snapshots would lack them (moments.ts). */
  async #beginMerge(stretch: Stretch): Promise<BegunMerge> {
    const deletes = await idleDeletes(stretch, this.#guard.tables, need => this.#fetchPresent(need))
    // Written even without deletes: after a power cut, an empty log would look like one that has lost its batches (gap.ts).
    await this.#write(deletes, true)
    await this.#moments.endOldSnapshots()
    const begun = await beginMerge(this.#db, this.#logs, stretch)
    this.#merging = begun.merged.finally(() => (this.#merging = null))
    this.#buffer.written(begun.log)
    this.#deletes.written(begun.log)
    return begun
  }

  /** Resolves when no sweep is under way. */
  get swept(): Promise<void> {
    return this.#sweeper?.idle ?? Promise.resolve()
  }

  async fetch(need: StoreNeed, view?: ViewId): Promise<StoreAnswer> {
    try {
      this.#assertOpen()
      const begun = this.#clock()
      const answer = await (view === undefined ? this.#fetchPresent(need) : this.#viewOf(view).fetch(need))
      if (need.scans.length > 0) this.#sweeper?.scanned(need.scans, answer.pages, begun)
      return answer
    } catch (error) {
      throw ioError('read', error)
    }
  }

  #fetchPresent(need: StoreNeed): Promise<StoreAnswer> {
    const moment = this.#moments.holdPresent()
    const answer = moment.fetch(need, this.#reader)
    moment.release()
    return answer
  }

  fetchNow(need: StoreNeed): StoreAnswer | null {
    if (need.scans.length > 0 || need.gets.length > GETS_NOW_MAX) return null
    this.#assertOpen()
    try {
      const known = this.#reader.getNow(need.gets)
      if (known === null) return null
      const gets = unanswered(need.gets, known)
      this.#guard.verifyNow(gets)
      const rest = gets.map(key => this.#db.getSync(key) ?? null)
      return { values: completed(known, rest), pages: [] }
    } catch (error) {
      throw ioError('read', error)
    }
  }

  openView(): ViewId {
    this.#assertOpen()
    const view = ++this.#lastView
    this.#views.set(view, this.#moments.holdPresent())
    return view
  }

  closeView(view: ViewId): void {
    this.#views.get(view)?.release()
    this.#views.delete(view)
  }

  async approximateBytes(range: KeyRange): Promise<number> {
    this.#assertOpen()
    return this.#db.approximateSize(range.start, range.end ?? MARK_KEY)
  }

  get openViews(): number {
    return this.#views.size
  }

  async close(): Promise<void> {
    if (this.#closed) return
    await this.#sweeper?.stop()
    await this.#writes
    this.#closed = true
    for (const view of this.#views.keys()) this.closeView(view)
    await this.#moments.close()
    await this.#logs.close()
    try {
      await this.#db.close()
    } finally {
      this.#release()
      await this.#guard.close()
    }
  }

  #viewOf(view: ViewId): Moment {
    const found = this.#views.get(view)
    if (found === undefined) throw new EngineError('closed', `View ${view} is not open.`)
    return found
  }

  #assertOpen(): void {
    if (this.#closed) throw new EngineError('closed', 'The state store is closed.')
  }
}
