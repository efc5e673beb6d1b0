import { setImmediate as nextRound } from 'node:timers/promises'
import { toKeyString, type Millis, type StoreNeed, type StorePage, type StoreScan } from '@kvorum/model'
import { EngineError } from '../engine.js'
import { markDamaged } from './damageMark.js'
import { isMissing } from './files.js'
import { liveTables, type ListedTable } from './manifest.js'
import { ManifestTail } from './manifestTail.js'
import { firstWhere, OpenTable, type Due, type Span } from './openTable.js'
import { SLICE_BLOCKS } from './tableFormat.js'
import { TableSet } from './tableSet.js'

/** Far less than a new table is trusted, so that each is known before it has to be verified. */
const LOOK_EVERY_MS = 1_000

/** Tables in lists that are sorted and do not overlap. */
type Runs = readonly (readonly OpenTable[])[]

/** The tables of one moment, for iterators that go on reading them after LevelDB has merged them. */
export interface HeldTables {
  readonly runs: Runs
  release(): void
}

/**
 * Verifies the checksums that LevelDB does not: before an answer is given, those of all blocks that could hold its rows.
 *
 * LevelDB would also copy damage into a new table, with a good checksum. So a table that it has removed counts for every
 * answer until all of it has been verified. Once damage is found, nothing more is answered.
 */
export class TableGuard {
  readonly #location: string
  readonly #clock: () => Millis
  /** Null until the store is open. */
  #manifest: ManifestTail | null = null
  #timer: NodeJS.Timeout | undefined
  readonly #live = new Map<number, OpenTable>()
  readonly #removed = new Set<OpenTable>()
  /** The live and the removed ones. */
  #runs: Runs = []
  #removedRuns: Runs = []
  #tables: TableSet | null = null
  #lookedAt: Millis = -Infinity
  /** The manifest has changes that `#live` has not. */
  #isBehind = false
  #clearing: Promise<void> | null = null
  #damage: EngineError | null = null

  constructor(location: string, clock: () => Millis) {
    this.#location = location
    this.#clock = clock
  }

  /** Before LevelDB opens the store: it may merge tables at once. */
  async holdTables(): Promise<void> {
    this.#catchUp(await liveTables(this.#location))
  }

  /** When it is open, and has begun a new manifest. */
  start(): void {
    this.#manifest = new ManifestTail(this.#location)
    this.#timer = setInterval(() => this.#lookIfPossible(), LOOK_EVERY_MS).unref()
  }

  /** To be called before LevelDB is used, which may make it merge tables. Throws the damage that has been found. */
  prepare(): Millis {
    if (this.#damage !== null) throw this.#damage
    const now = this.#clock()
    if (now - this.#lookedAt >= LOOK_EVERY_MS) this.#look(now)
    return now
  }

  /** To be called right after the iterators are made. */
  hold(): HeldTables {
    this.#lookIfPossible()
    const runs = this.#runs
    const tables = runs.flat()
    for (const table of tables) table.hold()
    return { runs, release: () => tables.forEach(table => table.close()) }
  }

  /** For a few keys, at once. Throws. */
  verifyNow(keys: readonly Uint8Array[]): void {
    const now = this.prepare()
    try {
      verifyKeys(this.#runs, keys, now)
    } catch (error) {
      throw this.#remember(error)
    }
  }

  /** The newest set of which all tables could be opened; null: none yet. */
  get tables(): TableSet | null {
    return this.#tables
  }

  /** For a read of `tables`, which verifies its own blocks. What they were merged from is verified here. Throws. */
  readOwn<Value>(keys: readonly Uint8Array[], read: () => Value): Value {
    if (this.#damage !== null) throw this.#damage
    try {
      verifyKeys(this.#removedRuns, keys, this.#clock())
      return read()
    } catch (error) {
      throw this.#remember(error)
    }
  }

  /** After LevelDB has answered `need` with these pages. */
  async verify({ gets, scans }: StoreNeed, pages: readonly StorePage[], held?: HeldTables): Promise<void> {
    const now = this.prepare()
    const runs = held?.runs ?? this.#runs
    if (runs.length === 0) return
    try {
      const due: Due[] = []
      for (const key of gets) findDue(runs, spanOfKey(key), now, due)
      for (const [at, scan] of scans.entries()) findDue(runs, spanOfPage(scan, pages[at]!), now, due)
      if (due.length > 0) await verifyInSlices(due, now)
    } catch (error) {
      throw this.#remember(error)
    }
    // It may have been found in a removed table, which was closed meanwhile.
    if (this.#damage !== null) throw this.#damage
  }

  /** After LevelDB is closed: it may have merged tables to the last. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#lookIfPossible()
    await this.#clearing
    for (const table of [...this.#live.values(), ...this.#removed]) table.close()
    this.#tables?.release()
    this.#tables = null
    this.#manifest?.close()
  }

  #lookIfPossible(): void {
    try {
      this.#look(this.#clock())
    } catch {
      // The next read or write looks again, and fails.
    }
  }

  #look(now: Millis): void {
    if (this.#manifest === null) return
    if (this.#manifest.follow()) this.#isBehind = true
    if (this.#isBehind) this.#catchUp(this.#manifest.tables)
    this.#lookedAt = now
    if (this.#removed.size > 0 && this.#damage === null)
      this.#clearing ??= this.#clearRemoved().finally(() => (this.#clearing = null))
  }

  #catchUp(tables: ReadonlyMap<number, ListedTable>): void {
    for (const [number, table] of this.#live) {
      if (tables.has(number)) continue
      this.#live.delete(number)
      this.#removed.add(table)
    }
    for (const [number, listed] of tables) {
      try {
        // One that is new was written after the last look.
        if (!this.#live.has(number))
          this.#live.set(number, new OpenTable(this.#location, listed, this.#lookedAt))
      } catch (error) {
        // It has just been merged, or LevelDB will miss it itself.
        if (!isMissing(error)) throw error
      }
    }
    this.#arrange()
    if (this.#manifest !== null && this.#live.size === tables.size) {
      this.#tables?.release()
      this.#tables = new TableSet(this.#manifest, this.#live)
    }
    this.#isBehind = false
  }

  async #clearRemoved(): Promise<void> {
    try {
      for (const table of this.#removed) {
        const now = this.#clock()
        const due: Due[] = []
        table.findDue({ from: table.first, to: table.last, margin: 0 }, now, due)
        await verifyInSlices(due, now)
        if (due.length > 0) await nextRound()
        this.#removed.delete(table)
        this.#runs = without(this.#runs, table)
        this.#removedRuns = without(this.#removedRuns, table)
        table.close()
      }
      this.#arrange()
    } catch (error) {
      // After any other error the table stays, and is tried again at the next look.
      this.#remember(error)
    }
  }

  #arrange(): void {
    this.#runs = runsOf([...this.#live.values(), ...this.#removed])
    this.#removedRuns = runsOf([...this.#removed])
  }

  /** On disk as well: the damaged table may be gone by the next start. */
  #remember(error: unknown): unknown {
    if (this.#damage !== null || !(error instanceof EngineError)) return error
    this.#damage = error
    try {
      markDamaged(this.#location)
    } catch {
      // Whoever uses the store next is told of the damage, and tries again.
    }
    return error
  }
}

function runsOf(tables: OpenTable[]): Runs {
  const runs: OpenTable[][] = []
  for (const table of tables.sort((a, b) => (a.first < b.first ? -1 : 1))) {
    const run = runs.find(others => others.at(-1)!.last < table.first)
    if (run === undefined) runs.push([table])
    else run.push(table)
  }
  return runs
}

const without = (runs: Runs, table: OpenTable): Runs =>
  runs.map(run => (run.includes(table) ? run.filter(other => other !== table) : run))

function verifyKeys(runs: Runs, keys: readonly Uint8Array[], now: Millis): void {
  if (runs.length === 0) return
  const due: Due[] = []
  for (const key of keys) findDue(runs, spanOfKey(key), now, due)
  for (const { table, block } of due) table.verify(block, now)
}

function findDue(runs: Runs, span: Span, now: Millis, due: Due[]): void {
  const { from, to, margin } = span
  for (const run of runs) {
    const first = firstWhere(run, ({ last }) => last >= from)
    let end = first
    while (end < run.length && run[end]!.first <= to) end++
    end = Math.min(end + margin, run.length)
    for (let at = Math.max(0, first - margin); at < end; at++) run[at]!.findDue(span, now, due)
  }
}

async function verifyInSlices(due: readonly Due[], now: Millis): Promise<void> {
  for (const [count, { table, block }] of due.entries()) {
    table.verify(block, now)
    if ((count + 1) % SLICE_BLOCKS === 0) await nextRound()
  }
}

function spanOfKey(key: Uint8Array): Span {
  const text = toKeyString(key)
  return { from: text, to: text, margin: 0 }
}

/** The keys of which a page says that it has them all. */
function spanOfPage({ gte, lt, reverse }: StoreScan, { rows, more }: StorePage): Span {
  const [from, to] = !more ? [gte, lt] : reverse ? [rows.at(-1)!.key, lt] : [gte, rows.at(-1)!.key]
  return { from: toKeyString(from), to: toKeyString(to), margin: 1 }
}
