import { compareBytes, type StorePage, type StoreRow, type StoreScan, type StoreWrite } from '@kvorum/model'
import type { LayerView } from './layer.js'
import { RunScan } from './runScan.js'

/** Rows of the store with the layers over them. */
export interface MergedPage {
  readonly rows: readonly StoreRow[]
  /**
   * Where the scan goes on: its next `gte`, or with `reverse` its next `lt`. Null: the range is exhausted.
   * A page may have no row and still go on, where layers delete what the store has.
   */
  readonly next: Uint8Array | null
}

export function mergePage(layers: readonly LayerView[], scan: StoreScan, page: StorePage): MergedPage {
  const last = page.more ? page.rows[page.rows.length - 1] : undefined
  const next = last === undefined ? null : afterRow(scan, last.key)
  if (layers.length === 0) return { rows: page.rows, next }
  const overrides = collect(layers, scan, next)
  if (overrides.writes.length === 0) return { rows: page.rows, next }
  return merge(scan, page, overrides)
}

/** The position just behind a row, in the scan's direction. */
function afterRow(scan: StoreScan, key: Uint8Array): Uint8Array {
  return scan.reverse ? key : Buffer.concat([key, ZERO])
}
const ZERO = Buffer.from([0])

/** The newest write of each row from the scan's start up to `next`, in scan order. */
interface Overrides {
  readonly writes: readonly StoreWrite[]
  /** As in `MergedPage`. */
  readonly next: Uint8Array | null
}

/** They end before `next` if they are very many. */
function collect(layers: readonly LayerView[], scan: StoreScan, next: Uint8Array | null): Overrides {
  const sources = sourcesOf(layers, scan, next)
  const writes: StoreWrite[] = []
  const writesMax = 2 * scan.rowsMax
  let bytes = 0
  for (;;) {
    const write = takeFirst(sources)
    if (write === null) return { writes, next }
    writes.push(write)
    bytes += write.value?.length ?? 0
    if (writes.length >= writesMax || bytes >= scan.bytesMax)
      return { writes, next: afterRow(scan, write.key) }
  }
}

/** The runs that have rows for the scan, newest first. */
function sourcesOf(layers: readonly LayerView[], scan: StoreScan, next: Uint8Array | null): RunScan[] {
  const { reverse } = scan
  const gte = reverse ? (next ?? scan.gte) : scan.gte
  const lt = reverse ? scan.lt : (next ?? scan.lt)
  const sources: RunScan[] = []
  for (const view of layers) {
    for (const run of view.layer.sorted(gte, lt)) {
      const source = new RunScan(view, run, gte, lt, reverse)
      if (!source.isOver) sources.push(source)
    }
  }
  return sources
}

/** The first row of all; of equal ones the newest run's. All sources go past its key. */
function takeFirst(sources: readonly RunScan[]): StoreWrite | null {
  let first: RunScan | null = null
  for (const source of sources) {
    if (source.isOver) continue
    const order = first === null ? -1 : source.compare(first)
    if (order < 0) first = source
    // The newer run hides this row, even if it is not yet its turn.
    else if (order === 0) source.advance()
  }
  if (first === null) return null
  const { write } = first
  first.advance()
  return write
}

function merge(scan: StoreScan, page: StorePage, { writes, next }: Overrides): MergedPage {
  const direction = scan.reverse ? -1 : 1
  const rows: StoreRow[] = []
  let bytes = 0
  let w = 0
  let r = 0
  for (;;) {
    const write = writes[w]
    let stored = page.rows[r]
    if (stored !== undefined && next !== null && isLeftOver(scan, stored.key, next)) stored = undefined
    if (write === undefined && stored === undefined) return { rows, next }
    const which =
      write === undefined ? 1 : stored === undefined ? -1 : direction * compareBytes(write.key, stored.key)
    if (which <= 0) w++
    if (which >= 0) r++
    const value = which <= 0 ? write!.value : stored!.value
    const key = which <= 0 ? write!.key : stored!.key
    if (value === null) continue
    rows.push({ key, value: scan.values ? value : EMPTY_VALUE })
    bytes += scan.values ? value.length : 0
    if (rows.length < scan.rowsMax && bytes < scan.bytesMax) continue
    const more = writes[w] !== undefined || page.rows[r] !== undefined || next !== null
    return { rows, next: more ? afterRow(scan, key) : null }
  }
}
const EMPTY_VALUE: Uint8Array = Buffer.alloc(0)

/** Whether the row belongs to the next page. */
const isLeftOver = ({ reverse }: StoreScan, key: Uint8Array, next: Uint8Array): boolean =>
  reverse ? compareBytes(key, next) < 0 : compareBytes(key, next) >= 0
