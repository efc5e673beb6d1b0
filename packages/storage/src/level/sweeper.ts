import { statfs } from 'node:fs/promises'
import { EMPTY, successor, type Millis, type StorePage, type StoreRow, type StoreScan } from '@kvorum/model'
import { MARK_KEY } from './mark.js'

/** The keys from `from` to `to`, both included. */
export interface Stretch {
  readonly from: Uint8Array
  readonly to: Uint8Array
}

/** What the sweeper needs of its store. */
export interface SweptStore {
  readonly location: string
  readPage(scan: StoreScan): Promise<StorePage>
  bytesOnDisk(stretch: Stretch): Promise<number>
  bufferedDeletes(stretch: Stretch): number
  /** The first keys of the tables that begin within the stretch, in order. */
  tableStarts(stretch: Stretch): Uint8Array[]
  /** Has LevelDB merge the write buffer and all tables that reach into the stretch. */
  merge(stretch: Stretch): Promise<void>
}

export interface Sweep {
  readonly ms: Millis
  /** What the stretch took on disk, before and after. */
  readonly bytesBefore: number
  readonly bytesAfter: number
}

/** A read that took this long may have stepped over deleted rows. Or the machine is just busy, so the sweeper looks first. */
const SLOW_MS = 5
const LOOK = { lt: MARK_KEY, reverse: false, values: true, rowsMax: 64, bytesMax: 256 * 1024 }
/** A read of past versions has two scans. */
const SCANS_MAX = 2

/** Either slows a scan by a few milliseconds, and is worth a sweep. */
const BUFFERED_DELETES_MIN = 10_000
const DEAD_BYTES_MIN = 256 * 1024
const DEAD_TO_LIVE_MIN = 8

/** Sweeping takes at most a quarter of the time. */
const PAUSE_FACTOR = 3
const PAUSE_MS_MIN = 250
/** After a sweep that freed nothing. The next slow scan would find the same, and rewrite the same tables. */
const FUTILE_PAUSE_MS = 60_000

/** A merge cannot be interrupted, and closing the store waits for it. */
const TABLES_AT_ONCE = 32
/** A merge writes its tables before it removes the old ones, and LevelDB does not survive a full disk. */
const FREE_BYTES_MIN = 1024 * 1024 * 1024

/** A sweep occupies a thread of the pool, which all members in this process need for their logs. */
let isOneSweeping = false

/**
 * Gets rid of deleted rows that slow down scans (docs/decisions/0033). LevelDB steps over them until it finds a live row, even
 * beyond the end of the scan, and drops them only when enough new writes make it merge their tables.
 */
export class Sweeper {
  readonly #store: SweptStore
  readonly #clock: () => Millis
  readonly #swept: (sweep: Sweep) => void
  #work: Promise<void> = Promise.resolve()
  #pausedUntil: Millis = -Infinity
  #wasFutile = false
  #stopped = false

  constructor(store: SweptStore, clock: () => Millis, swept: (sweep: Sweep) => void) {
    this.#store = store
    this.#clock = clock
    this.#swept = swept
  }

  /** Resolves when the current look or sweep is over. */
  get idle(): Promise<void> {
    return this.#work
  }

  /** These scans, begun at `begun`, have just returned these pages. */
  scanned(scans: readonly StoreScan[], pages: readonly StorePage[], begun: Millis): void {
    const now = this.#clock()
    if (now - begun < SLOW_MS || now < this.#pausedUntil || this.#stopped) return
    this.#pausedUntil = Infinity
    const starts = scans.slice(0, SCANS_MAX).flatMap((scan, at) => placesToLook(scan, pages[at]!))
    this.#work = this.#lookAt(starts)
      // If the store is damaged or cannot be written, its next read or write says so.
      .catch(() => undefined)
      .then(() => this.#pause(now))
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await this.#work
  }

  #pause(begun: Millis): void {
    const now = this.#clock()
    const least = this.#wasFutile ? FUTILE_PAUSE_MS : PAUSE_MS_MIN
    this.#pausedUntil = now + Math.max(least, PAUSE_FACTOR * (now - begun))
    this.#wasFutile = false
  }

  async #lookAt(starts: readonly Uint8Array[]): Promise<void> {
    for (const from of starts) {
      if (this.#stopped) return
      const { rows, more } = await this.#store.readPage({ ...LOOK, gte: from })
      const stretch = { from, to: more ? rows.at(-1)!.key : MARK_KEY }
      const bytes = await this.#store.bytesOnDisk(stretch)
      const excess = bytes - DEAD_BYTES_MIN - DEAD_TO_LIVE_MIN * bytesOf(rows)
      const isBuffered = this.#store.bufferedDeletes(stretch) >= BUFFERED_DELETES_MIN
      if (isBuffered || (excess >= 0 && excess >= (await this.#bytesOfRowBefore(from))))
        await this.#sweep(stretch, bytes, isBuffered)
    }
  }

  /** LevelDB measures in whole blocks, so the size of a stretch may include this row, however large it is. */
  async #bytesOfRowBefore(key: Uint8Array): Promise<number> {
    const { rows } = await this.#store.readPage({ ...LOOK, gte: EMPTY, lt: key, reverse: true, rowsMax: 1 })
    return bytesOf(rows)
  }

  async #sweep(stretch: Stretch, bytesBefore: number, isBuffered: boolean): Promise<void> {
    if (isOneSweeping) return
    isOneSweeping = true
    try {
      const begun = this.#clock()
      for (const part of partsOf(stretch, this.#store.tableStarts(stretch))) {
        if (!(await hasRoom(this.#store.location)) || this.#stopped) return
        await this.#store.merge(part)
      }
      const bytesAfter = await this.#store.bytesOnDisk(stretch)
      if (!isBuffered && bytesAfter >= bytesBefore) this.#wasFutile = true
      this.#swept({ ms: Math.round(this.#clock() - begun), bytesBefore, bytesAfter })
    } finally {
      isOneSweeping = false
    }
  }
}

const bytesOf = (rows: readonly StoreRow[]): number =>
  rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0)

/** Deleted rows pile up before the first row of a page, or behind its last. Copies: the caller owns the bytes. */
function placesToLook({ gte, reverse }: StoreScan, { rows }: StorePage): Uint8Array[] {
  const last = reverse ? rows[0] : rows.at(-1)
  return last === undefined ? [Buffer.from(gte)] : [Buffer.from(gte), successor(last.key)]
}

function partsOf({ from, to }: Stretch, tableStarts: readonly Uint8Array[]): Stretch[] {
  const ends = [...tableStarts.filter((_, at) => (at + 1) % TABLES_AT_ONCE === 0), to]
  return ends.map((end, at) => ({ from: ends[at - 1] ?? from, to: end }))
}

async function hasRoom(location: string): Promise<boolean> {
  const { bavail, bsize } = await statfs(location)
  return bavail * bsize >= FREE_BYTES_MIN
}
