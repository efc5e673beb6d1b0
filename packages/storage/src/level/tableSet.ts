import { fromKeyString, toKeyString } from '@kvorum/model'
import type { ManifestTail } from './manifestTail.js'
import type { OpenTable } from './openTable.js'
import { SortedKeys } from './sortedKeys.js'

/** All tables of the store after one change of its manifest. They stay open while it is held. */
export class TableSet {
  /** They have every write of the logs before this one, and no other. */
  readonly oldestLog: number
  /** Newer versions come first: each table of level 0 by itself, then level after level. */
  readonly #runs: readonly (readonly OpenTable[])[]
  /** For each run, the last keys of its tables. */
  readonly #ends: readonly SortedKeys[]
  #holders = 1

  constructor({ tables, oldestLog }: ManifestTail, open: ReadonlyMap<number, OpenTable>) {
    const levels: OpenTable[][] = [[]]
    for (const [number, { level }] of [...tables].sort(([a], [b]) => a - b))
      (levels[level] ??= []).push(open.get(number)!)
    const newest = levels[0]!.toReversed().map(table => [table])
    this.#runs = [...newest, ...levels.slice(1).flatMap(level => [level.sort(byKeys)])]
    this.#ends = this.#runs.map(run => new SortedKeys(run.map(({ last }) => last)))
    this.oldestLog = oldestLog
    for (const table of this.#runs.flat()) table.hold()
  }

  /** Null: there is no such row. Undefined: LevelDB has to be asked. Throws EngineError if a table is damaged. */
  get(key: Uint8Array, hash: number): Uint8Array | null | undefined {
    const text = toKeyString(key)
    for (let number = 0; number < this.#runs.length; number++) {
      const run = this.#runs[number]!
      const at = this.#ends[number]!.firstFrom(text)
      if (at === run.length || run[at]!.first > text) continue
      // Its versions are divided between two tables (splitKeys.ts), and their order is not known here.
      if (at + 1 < run.length && run[at + 1]!.first === text) return undefined
      const found = run[at]!.find(key, text, hash)
      if (found !== 'absent') return found
    }
    return null
  }

  /** Brings the first block that `get` would read into the page cache. */
  async readAhead(key: Uint8Array, hash: number): Promise<void> {
    const text = toKeyString(key)
    for (const [number, run] of this.#runs.entries()) {
      const table = run[this.#ends[number]!.firstFrom(text)]
      const block = table === undefined || table.first > text ? null : table.blockWith(text, hash)
      if (block !== null) return table!.readAhead(block)
    }
  }

  /** The first keys of the tables that begin between these two, in order. */
  startsBetween(from: Uint8Array, to: Uint8Array): Uint8Array[] {
    const [low, high] = [toKeyString(from), toKeyString(to)]
    const starts = this.#runs.flat().map(({ first }) => first)
    return starts
      .filter(first => low < first && first < high)
      .sort()
      .map(first => fromKeyString(first))
  }

  hold(): void {
    this.#holders++
  }

  release(): void {
    if (--this.#holders === 0) for (const table of this.#runs.flat()) table.close()
  }
}

const byKeys = (a: OpenTable, b: OpenTable): number => (a.first < b.first || a.last < b.last ? -1 : 1)
