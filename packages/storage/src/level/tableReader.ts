import { setImmediate as nextRound } from 'node:timers/promises'
import { TABLES } from '@kvorum/machine'
import type { Millis } from '@kvorum/model'
import { BufferedKeys } from './bufferedKeys.js'
import { hashOfKey } from './keyFilter.js'
import type { ReadAhead } from './readAhead.js'
import type { TableGuard } from './tableGuard.js'
import type { TableSet } from './tableSet.js'

/** One for each key. Null: there is no such row. Undefined: LevelDB has to be asked. */
export type TableValues = (Uint8Array | null | undefined)[]

interface Get {
  readonly key: Uint8Array
  readonly hash: number
  isReadAhead: boolean
}

/** Keys that are looked up between two rounds of the event loop: a few milliseconds. */
const SLICE_KEYS = 256

/** Other rows are rarely asked for one by one, and noting their keys would slow every put. */
const isCurrent = (key: Uint8Array): boolean => key[0] === TABLES.current

/**
 * Gets the current versions of keys straight from LevelDB's tables, unless they were written so recently that they may be in none.
 *
 * LevelDB merges a table once about a hundred gets have passed through it, even if its filter answered them, and that cannot be
 * switched off. Every put gets the old version first, so a large store would never stop merging.
 */
export class TableReader {
  readonly #guard: TableGuard
  readonly #clock: () => Millis
  readonly #ahead: ReadAhead | null
  readonly #buffered = new BufferedKeys()

  constructor(guard: TableGuard, clock: () => Millis, ahead: ReadAhead | null) {
    this.#guard = guard
    this.#clock = clock
    this.#ahead = ahead
  }

  /** A key of the next batch, before LevelDB has it. */
  add(key: Uint8Array): void {
    if (isCurrent(key)) this.#buffered.add(hashOfKey(key))
  }

  /** That batch is in the log with this number. */
  written(log: number): void {
    this.#buffered.forgetBefore(this.#guard.tables?.oldestLog ?? 0)
    this.#buffered.written(log)
  }

  /** For a few keys. Null: they might have to wait for the disk. Throws. */
  getNow(keys: readonly Uint8Array[]): TableValues | null {
    const tables = this.#tables()
    if (tables === null) return keys.map(() => undefined)
    const gets = this.#getsOf(keys)
    if (this.#ahead?.isNeeded === true && gets.some(get => get !== null)) return null
    return this.#guard.readOwn(keys, () => gets.map(get => this.#lookUp(tables, get)))
  }

  /** As they are at this call. */
  async get(keys: readonly Uint8Array[]): Promise<TableValues> {
    const tables = this.#tables()
    if (tables === null) return keys.map(() => undefined)
    const gets = this.#getsOf(keys)
    const values: TableValues = []
    tables.hold()
    try {
      while (values.length < keys.length) {
        const [from, to] = [values.length, values.length + SLICE_KEYS]
        const slice = gets.slice(from, to)
        if (from > 0) await nextRound()
        if (this.#ahead?.isNeeded === true) await readAhead(this.#ahead, tables, slice)
        this.#guard.readOwn(keys.slice(from, to), () => this.#lookUpSlice(tables, slice, values))
      }
      return values
    } finally {
      tables.release()
    }
  }

  #tables(): TableSet | null {
    this.#guard.prepare()
    const { tables } = this.#guard
    if (tables !== null) this.#buffered.forgetBefore(tables.oldestLog)
    return tables
  }

  /** Null for a key that the tables cannot answer. */
  #getsOf(keys: readonly Uint8Array[]): (Get | null)[] {
    return keys.map(key => {
      const hash = isCurrent(key) ? hashOfKey(key) : null
      return hash === null || this.#buffered.mayHave(hash) ? null : { key, hash, isReadAhead: false }
    })
  }

  /** Stops early if the disk turns out to be slow. */
  #lookUpSlice(tables: TableSet, gets: readonly (Get | null)[], values: TableValues): void {
    const wasSlow = this.#ahead?.isNeeded
    for (const get of gets) {
      values.push(this.#lookUp(tables, get))
      if (wasSlow === false && this.#ahead!.isNeeded) return
    }
  }

  #lookUp(tables: TableSet, get: Get | null): TableValues[number] {
    if (get === null) return undefined
    if (this.#ahead === null || get.isReadAhead) return tables.get(get.key, get.hash)
    const begun = this.#clock()
    const value = tables.get(get.key, get.hash)
    this.#ahead.took(this.#clock() - begun)
    return value
  }
}

function readAhead(ahead: ReadAhead, tables: TableSet, gets: readonly (Get | null)[]): Promise<void> {
  const reads: (() => Promise<void>)[] = []
  for (const get of gets) {
    if (get === null || ahead.skipsNext()) continue
    get.isReadAhead = true
    reads.push(() => tables.readAhead(get.key, get.hash))
  }
  return ahead.run(reads)
}

export const unanswered = (keys: readonly Uint8Array[], values: TableValues): Uint8Array[] =>
  keys.filter((_, at) => values[at] === undefined)

/** `rest`: the values of the `unanswered` keys. */
export function completed(values: TableValues, rest: readonly (Uint8Array | null)[]): (Uint8Array | null)[] {
  let next = 0
  return values.map(value => (value === undefined ? rest[next++]! : value))
}
