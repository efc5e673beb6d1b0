import { setImmediate as nextRound } from 'node:timers/promises'
import type { StoreWrite } from '@kvorum/model'

/** Of a chained batch of classic-level. */
interface Batch {
  put(key: Uint8Array, value: Uint8Array): unknown
  del(key: Uint8Array): unknown
}

/** What abstract-level calls after its hooks and encodings. Bytes need neither, and they cost as much as the rest of a put. */
interface RawBatch extends Batch {
  _put(key: Uint8Array, value: Uint8Array): void
}

/** The inherited `_put` does nothing. If a later classic-level has none of its own, rows take the public way. */
const isRaw = (batch: Batch): batch is RawBatch =>
  Object.hasOwn(Object.getPrototypeOf(batch) as object, '_put')

/** Rows handed over in one go. */
const SLICE_ROWS = 512

/**
 * Handing rows to LevelDB takes this thread's time, so it is done in slices. Returns their number. The batch must have a row
 * already: it does not count these, and is not written if it seems empty.
 */
export async function fillBatch(batch: Batch, writes: Iterable<StoreWrite>): Promise<number> {
  const rest = writes[Symbol.iterator]()
  for (let rows = 0; ; await nextRound()) {
    const added = addSlice(batch, rest)
    rows += added
    if (added < SLICE_ROWS) return rows
  }
}

function addSlice(batch: Batch, rest: Iterator<StoreWrite>): number {
  const raw = isRaw(batch) ? batch : null
  for (let rows = 0; rows < SLICE_ROWS; rows++) {
    const next = rest.next()
    if (next.done === true) return rows
    const { key, value } = next.value
    if (value === null) batch.del(key)
    else if (raw === null) batch.put(key, value)
    else raw._put(key, value)
  }
  return SLICE_ROWS
}
