import {
  toKeyString,
  type KeyRange,
  type StoreAnswer,
  type StoreNeed,
  type StoreRow,
  type StoreWrite,
} from '@kvorum/model'
import { EngineError, GETS_NOW_MAX, type Engine, type ViewId } from '../engine.js'
import type { DiskCipher } from './cipher.js'
import { byPage, nextRound, RewriteRoom, type Change } from './pageChanges.js'
import {
  damaged,
  decryptParts,
  getRows,
  READ_PAGES_MAX,
  scanRows,
  valueIn,
  writtenPage,
  type Parts,
} from './pageReads.js'
import { mergeParts } from './pageRows.js'
import {
  FIRST_ROWS,
  HEAD_ROW,
  pageAt,
  pageNumber,
  PART_ROWS,
  partRow,
  partsScan,
  type Page,
} from './pages.js'
import { PageWrites } from './pageWrites.js'

/** The pages of one moment, with a view of the engine below as it was then. Closed when nobody reads from it. */
interface Moment {
  readonly pages: readonly Page[]
  readonly view: ViewId
  holders: number
}

/** Pages written before others get a turn. */
const SLICE_PAGES = 32

/**
 * A state store of which the engine below sees neither keys nor values: it keeps numbered pages of encrypted rows
 * (pages.ts). Where each page begins is in memory.
 *
 *     batch --> rows by page --> one more part of each page; now and then the page as a whole --> one batch below
 */
export class EncryptedEngine implements Engine {
  readonly #inner: Engine
  readonly #cipher: DiskCipher
  #now: Moment
  #nextNumber: number
  readonly #views = new Map<ViewId, Moment>()
  #lastView = 0
  /** Batches one after the other: each begins with the pages that the one before has left. */
  #writes: Promise<void> = Promise.resolve()
  /** While a batch is under way, or after one has failed, the pages below may be newer than those known here. */
  #isUneven = false
  #failure: EngineError | null = null
  #closed = false
  readonly #working = new Set<Promise<unknown>>()

  private constructor(inner: Engine, cipher: DiskCipher, pages: readonly Page[]) {
    this.#inner = inner
    this.#cipher = cipher
    this.#nextNumber = 1 + pages.reduce((most, { number }) => Math.max(most, number), 0)
    this.#now = { pages, view: inner.openView(), holders: 1 }
  }

  /** Whether the engine below one of these is that of `inner`. */
  static async isIn(inner: Engine): Promise<boolean> {
    return (await inner.fetch({ gets: [HEAD_ROW], scans: [] })).values[0] != null
  }

  /** Over an engine that is empty, or was encrypted before. Rejects with an EngineError. */
  static async open(inner: Engine, cipher: DiskCipher): Promise<EncryptedEngine> {
    const head = (await inner.fetch({ gets: [HEAD_ROW], scans: [] })).values[0] ?? null
    if (head === null) return EncryptedEngine.#create(inner, cipher)
    if (cipher.decrypt(head, HEAD_ROW) === null)
      throw new EngineError('io', 'The state store was encrypted with other keys.')
    return new EncryptedEngine(inner, cipher, await readPages(inner, cipher))
  }

  static async #create(inner: Engine, cipher: DiskCipher): Promise<EncryptedEngine> {
    const first = new PageWrites(cipher, 1)
    const page = first.begin([])
    const head = { key: HEAD_ROW, value: cipher.encrypt(Buffer.of(), HEAD_ROW) }
    await inner.batch([head, ...first.rows], { sync: false })
    return new EncryptedEngine(inner, cipher, [page])
  }

  batch(writes: Iterable<StoreWrite>, options: { readonly sync: boolean }): Promise<void> {
    const written = this.#writes.then(async () => {
      this.#assertOpen()
      if (this.#failure !== null) throw this.#failure
      this.#isUneven = true
      try {
        await this.#write(writes, options)
        this.#isUneven = false
      } catch (error) {
        throw (this.#failure = asEngineError(error))
      }
    })
    this.#writes = written.catch(() => undefined)
    return written
  }

  async #write(writes: Iterable<StoreWrite>, options: { readonly sync: boolean }): Promise<void> {
    const { pages, view } = this.#now
    const changes = await byPage(writes, pages)
    const out = new PageWrites(this.#cipher, this.#nextNumber)
    const room = new RewriteRoom(changes)
    const toRead: Change[] = []
    for (const [at, change] of changes.entries()) {
      const { page, rows } = change
      if (page.written === null || room.allows(page.written, rows)) toRead.push(change)
      else out.add(page, page.written, rows)
      if (at % SLICE_PAGES === SLICE_PAGES - 1) await nextRound()
    }
    for (let at = 0; at < toRead.length; at += READ_PAGES_MAX) {
      const group = toRead.slice(at, at + READ_PAGES_MAX)
      const scans = group.map(({ page }) => partsScan(page))
      const below = await this.#inner.fetch({ gets: [], scans }, view)
      for (const [index, { page, rows }] of group.entries()) {
        const found = below.pages[index]!.rows
        const parts = decryptParts(this.#cipher, found)
        const written = page.written ?? writtenPage(parts, found)
        if (page.written !== null || room.allows(written, rows))
          out.replace(page, written, mergeParts([...parts, rows]))
        else out.add(page, written, rows)
      }
      await nextRound()
    }
    await this.#inner.batch(out.rows, options)
    this.#nextNumber = out.nextNumber
    this.#release(this.#now)
    this.#now = { pages: out.pagesAfter(pages), view: this.#inner.openView(), holders: 1 }
  }

  fetch(need: StoreNeed, view?: ViewId): Promise<StoreAnswer> {
    // The moment is now: it is held before anything is waited for.
    let moment: Moment
    try {
      this.#assertOpen()
      moment = view === undefined ? this.#now : this.#momentOf(view)
    } catch (error) {
      return Promise.reject(asEngineError(error))
    }
    moment.holders++
    const done = this.#answer(need, moment).finally(() => this.#release(moment))
    const settled: Promise<unknown> = done.catch(() => undefined).finally(() => this.#working.delete(settled))
    this.#working.add(settled)
    return done
  }

  async #answer({ gets, scans }: StoreNeed, moment: Moment): Promise<StoreAnswer> {
    const read = (wanted: readonly Page[]): Promise<readonly Parts[]> => this.#read(wanted, moment)
    const values = gets.length === 0 ? [] : await getRows(gets, moment.pages, read)
    const found = []
    for (const scan of scans) found.push(await scanRows(scan, moment.pages, read))
    return { values, pages: found }
  }

  fetchNow({ gets, scans }: StoreNeed): StoreAnswer | null {
    this.#assertOpen()
    if (scans.length > 0 || gets.length > GETS_NOW_MAX || this.#isUneven) return null
    const { pages } = this.#now
    const places = gets.map(key => pages[pageAt(pages, toKeyString(key))]!)
    const found = new Map<Page, Parts>()
    for (const page of new Set(places)) {
      const parts = this.#readNow(page)
      if (parts === null) return null
      found.set(page, parts)
    }
    return { values: gets.map((key, at) => valueIn(found.get(places[at]!)!, key)), pages: [] }
  }

  /** Null where only `fetch` can answer. */
  #readNow({ number, written }: Page): Parts | null {
    if (written === null || written.parts > GETS_NOW_MAX) return null
    const gets = partRows(number, written.parts)
    const answer = this.#inner.fetchNow({ gets, scans: [] })
    return answer === null ? null : decryptParts(this.#cipher, rowsOf(gets, answer.values))
  }

  openView(): ViewId {
    this.#assertOpen()
    const view = ++this.#lastView
    this.#now.holders++
    this.#views.set(view, this.#now)
    return view
  }

  closeView(view: ViewId): void {
    const moment = this.#views.get(view)
    if (moment === undefined) return
    this.#views.delete(view)
    this.#release(moment)
  }

  get openViews(): number {
    return this.#views.size
  }

  /** Pages are about equally large. */
  async approximateBytes({ start, end }: KeyRange): Promise<number> {
    this.#assertOpen()
    const { pages } = this.#now
    const bytes = await this.#inner.approximateBytes({ start: PART_ROWS.gte, end: PART_ROWS.lt })
    const last = end === null ? pages.length : pageAt(pages, toKeyString(end))
    return Math.round((bytes * Math.max(0, last - pageAt(pages, toKeyString(start)))) / pages.length)
  }

  async close(): Promise<void> {
    if (this.#closed) return
    await this.#writes
    this.#closed = true
    for (const view of this.#views.keys()) this.closeView(view)
    while (this.#working.size > 0) await Promise.allSettled(this.#working)
    this.#release(this.#now)
    await this.#inner.close()
  }

  async #read(pages: readonly Page[], moment: Moment): Promise<readonly Parts[]> {
    const written = moment === this.#now && !this.#isUneven ? pages.map(page => page.written) : []
    // Single rows are found faster than a stretch of them, where it is known which there are.
    if (written.length > 0 && written.every(each => each !== null)) {
      const keys = pages.map(({ number }, at) => partRows(number, written[at]!.parts))
      const { values } = await this.#inner.fetch({ gets: keys.flat(), scans: [] }, moment.view)
      let at = 0
      return keys.map(each => decryptParts(this.#cipher, rowsOf(each, values.slice(at, (at += each.length)))))
    }
    const answer = await this.#inner.fetch({ gets: [], scans: pages.map(partsScan) }, moment.view)
    return answer.pages.map(({ rows }) => decryptParts(this.#cipher, rows))
  }

  #release(moment: Moment): void {
    if (--moment.holders === 0) this.#inner.closeView(moment.view)
  }

  #momentOf(view: ViewId): Moment {
    const found = this.#views.get(view)
    if (found === undefined) throw new EngineError('closed', `View ${view} is not open.`)
    return found
  }

  #assertOpen(): void {
    if (this.#closed) throw new EngineError('closed', 'The state store is closed.')
  }
}

const partRows = (number: number, parts: number): Uint8Array[] =>
  Array.from({ length: parts }, (_, part) => partRow(number, part))

/** One that is missing cannot be decrypted. */
const rowsOf = (keys: readonly Uint8Array[], values: readonly (Uint8Array | null)[]): StoreRow[] =>
  keys.map((key, at) => ({ key, value: values[at] ?? Buffer.of() }))

const asEngineError = (error: unknown): EngineError =>
  error instanceof EngineError
    ? error
    : new EngineError('io', 'The encrypted state store could not be used.', { cause: error })

const READ_ROWS = 4096

async function readPages(inner: Engine, cipher: DiskCipher): Promise<readonly Page[]> {
  const pages: Page[] = []
  for (let gte = FIRST_ROWS.gte, more = true; more;) {
    const scan = { ...FIRST_ROWS, gte, reverse: false, values: true, rowsMax: READ_ROWS, bytesMax: Infinity }
    const [found] = (await inner.fetch({ gets: [], scans: [scan] })).pages
    for (const { key, value } of found!.rows) {
      const first = cipher.decrypt(value, key)
      if (first === null) throw damaged('the first key of a page cannot be decrypted')
      pages.push({ number: pageNumber(key), first: toKeyString(first), written: null })
      gte = Buffer.concat([key, Buffer.of(0)])
    }
    more = found!.more
  }
  if (!pages.some(({ first }) => first === '')) throw damaged('its first page is missing')
  return pages.sort((a, b) => (a.first < b.first ? -1 : 1))
}
