import { compareRows, type Keys, sortByKey } from './keyOrder.js'

/**
 * Rows of a layer that were written one after the other to one table, in the order of their keys; for the same key, the oldest first.
 * A table has a few such runs, each at least twice as long as the next newer one. With a single order, every scan that follows a
 * write would copy all of it.
 */
export type SortedRun = Uint32Array

interface Table {
  /** The first byte of its keys. */
  readonly id: number
  /** Newest first. Scans that are under way keep the runs that they have. */
  runs: readonly SortedRun[]
  unsorted: number[]
}

/** The order of a layer's rows. A table is sorted only when a scan reads it. */
export class SortedRuns {
  readonly #keys: Keys
  readonly #tables: Table[] = []
  /** Rows that the tables know of. */
  #size = 0

  constructor(keys: Keys) {
    this.#keys = keys
  }

  /** Of the first `size` rows, at least those from `gte` up to `lt`. Of two runs with the same key, the newer comes first. */
  covering(size: number, gte: Uint8Array, lt: Uint8Array): readonly SortedRun[] {
    for (; this.#size < size; this.#size++) this.#tableOf(this.#size).unsorted.push(this.#size)
    let runs = NO_RUNS
    for (const table of this.#tables) {
      if (!overlaps(table, gte, lt)) continue
      if (table.unsorted.length > 0) sortRest(this.#keys, table)
      runs = runs === NO_RUNS ? table.runs : [...runs, ...table.runs]
    }
    return runs
  }

  #tableOf(row: number): Table {
    const id = this.#keys.bytesOf(row)[this.#keys.startOf(row)]!
    for (const table of this.#tables) if (table.id === id) return table
    const table = { id, runs: NO_RUNS, unsorted: [] }
    this.#tables.push(table)
    return table
  }
}

const NO_RUNS: readonly SortedRun[] = []

/** An `lt` of one byte is where the table before it ends. */
const overlaps = ({ id }: Table, gte: Uint8Array, lt: Uint8Array): boolean =>
  id >= (gte[0] ?? 0) && id < (lt[0] ?? 0) + (lt.length > 1 ? 1 : 0)

function sortRest(keys: Keys, table: Table): void {
  const { runs } = table
  let newest: SortedRun = new Uint32Array(table.unsorted)
  sortByKey(keys, newest)
  let merged = 0
  for (; merged < runs.length && runs[merged]!.length < 2 * newest.length; merged++)
    newest = mergeRuns(keys, runs[merged]!, newest)
  table.runs = [newest, ...runs.slice(merged)]
  table.unsorted = []
}

/** `a` is the older one. */
function mergeRuns(keys: Keys, a: SortedRun, b: SortedRun): SortedRun {
  const rows = new Uint32Array(a.length + b.length)
  for (let at = 0, inA = 0, inB = 0; at < rows.length; at++) {
    const isA = inB === b.length || (inA < a.length && compareRows(keys, a[inA]!, keys, b[inB]!) <= 0)
    rows[at] = isA ? a[inA++]! : b[inB++]!
  }
  return rows
}
