/**
 * Rows of a layer that were written one after the other, in the order of their keys. A layer has a few such runs, each at least
 * twice as long as the next newer one. With a single order, every scan that follows a write would copy all of it.
 */
export interface SortedRun {
  readonly keys: readonly string[]
  /** The number of each key's row. */
  readonly rows: readonly number[]
}

export function sortRun(rows: readonly number[], keyOf: (row: number) => string): SortedRun {
  const keyed = rows.map(row => ({ row, key: keyOf(row) }))
  keyed.sort((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0))
  return { keys: keyed.map(({ key }) => key), rows: keyed.map(({ row }) => row) }
}

/** `runs` and the result have the newest first. Scans that are under way keep the runs that they have. */
export function withRun(runs: readonly SortedRun[], added: SortedRun): readonly SortedRun[] {
  let newest = added
  let merged = 0
  for (; merged < runs.length && runs[merged]!.rows.length < 2 * newest.rows.length; merged++)
    newest = mergeRuns(newest, runs[merged]!)
  return [newest, ...runs.slice(merged)]
}

function mergeRuns(a: SortedRun, b: SortedRun): SortedRun {
  const keys: string[] = []
  const rows: number[] = []
  for (let inA = 0, inB = 0; inA < a.keys.length || inB < b.keys.length;) {
    const isA = inB === b.keys.length || (inA < a.keys.length && a.keys[inA]! <= b.keys[inB]!)
    keys.push(isA ? a.keys[inA]! : b.keys[inB]!)
    rows.push(isA ? a.rows[inA++]! : b.rows[inB++]!)
  }
  return { keys, rows }
}
