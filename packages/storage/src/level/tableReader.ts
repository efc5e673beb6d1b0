import { setImmediate as nextRound } from 'node:timers/promises'
import { TABLES } from '@kvorum/machine'
import { BufferedKeys } from './bufferedKeys.js'
import { hashOfKey } from './keyFilter.js'
import type { TableGuard } from './tableGuard.js'
import type { TableSet } from './tableSet.js'

/** One for each key. Null: there is no such row. Undefined: LevelDB has to be asked. */
export type TableValues = (Uint8Array | null | undefined)[]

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
  readonly #buffered = new BufferedKeys()

  constructor(guard: TableGuard) {
    this.#guard = guard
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

  /** For a few keys. Throws. */
  getNow(keys: readonly Uint8Array[]): TableValues {
    const tables = this.#tables()
    return tables === null ? keys.map(() => undefined) : this.#lookUp(tables, keys, this.#hashesOf(keys))
  }

  /** As they are at this call. */
  async get(keys: readonly Uint8Array[]): Promise<TableValues> {
    const tables = keys.length > SLICE_KEYS ? this.#tables() : null
    if (tables === null) return this.getNow(keys)
    const hashes = this.#hashesOf(keys)
    const values: TableValues = []
    tables.hold()
    try {
      for (let at = 0; at < keys.length; at += SLICE_KEYS) {
        if (at > 0) await nextRound()
        values.push(
          ...this.#lookUp(tables, keys.slice(at, at + SLICE_KEYS), hashes.slice(at, at + SLICE_KEYS)),
        )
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
  #hashesOf(keys: readonly Uint8Array[]): (number | null)[] {
    return keys.map(key => {
      const hash = isCurrent(key) ? hashOfKey(key) : null
      return hash === null || this.#buffered.mayHave(hash) ? null : hash
    })
  }

  #lookUp(tables: TableSet, keys: readonly Uint8Array[], hashes: readonly (number | null)[]): TableValues {
    return this.#guard.readOwn(keys, () =>
      hashes.map((hash, at) => (hash === null ? undefined : tables.get(keys[at]!, hash))),
    )
  }
}

export const unanswered = (keys: readonly Uint8Array[], values: TableValues): Uint8Array[] =>
  keys.filter((_, at) => values[at] === undefined)

/** `rest`: the values of the `unanswered` keys. */
export function completed(values: TableValues, rest: readonly (Uint8Array | null)[]): (Uint8Array | null)[] {
  let next = 0
  return values.map(value => (value === undefined ? rest[next++]! : value))
}
