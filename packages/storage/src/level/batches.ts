import { setImmediate as nextRound } from 'node:timers/promises'
import type { StoreWrite } from '@kvorum/model'

interface WriteOptions {
  readonly sync: boolean
}

type NoteRow = (write: StoreWrite) => void

/** A chained batch of classic-level. */
export interface Batch {
  put(key: Uint8Array, value: Uint8Array): unknown
  del(key: Uint8Array): unknown
  write(options: WriteOptions): Promise<void>
  close(): Promise<void>
}

/**
 * What abstract-level calls after its hooks and encodings. Bytes need neither, and they cost as much as the rest of a put.
 * A batch that is written this way stays open.
 */
interface RawBatch extends Batch {
  _put(key: Uint8Array, value: Uint8Array): void
  _del(key: Uint8Array): void
  _write(options: WriteOptions): Promise<void>
  _clear(): void
}

/** The inherited methods do nothing. If a later classic-level lacks one of its own, rows take the public way. */
const isRaw = (batch: Batch): batch is RawBatch =>
  ['_put', '_del', '_write', '_clear'].every(name =>
    Object.hasOwn(Object.getPrototypeOf(batch) as object, name),
  )

/** Rows handed over in one go. */
const SLICE_ROWS = 512

/** A batch holds on to the memory of the most it ever had, so a larger one is not used again. */
export const KEPT_BYTES_MAX = 8 * 1024 * 1024

/**
 * Writes rows to LevelDB, one batch at a time. The same batch is used again and again: a new one grows by
 * copying its rows to fresh memory, and classic-level frees that only when the batch is garbage collected.
 */
export class Batches {
  readonly #create: () => Batch
  readonly #note: NoteRow
  #kept: RawBatch | null = null

  /** `note` is told of every row before LevelDB has it. */
  constructor(create: () => Batch, note: NoteRow = () => undefined) {
    this.#note = note
    this.#create = create
  }

  /** `first` goes before the others. Returns whether anything was written: `first` alone is written only to sync, or with `evenAlone`. */
  async write(
    first: StoreWrite,
    writes: Iterable<StoreWrite>,
    { sync, evenAlone = sync }: WriteOptions & { readonly evenAlone?: boolean },
  ): Promise<boolean> {
    const filling = new Filling(this.#kept ?? this.#create(), this.#note)
    const { batch, raw } = filling
    this.#kept = null
    filling.add(first)
    // Handing rows over takes this thread's time, so it is done in slices.
    for (const rest = writes[Symbol.iterator](); filling.addSlice(rest);) await nextRound()
    const isWorthIt = filling.rows > 1 || evenAlone
    if (isWorthIt) await (raw === null ? batch.write({ sync }) : raw._write({ sync }))
    if (raw === null || filling.bytes > KEPT_BYTES_MAX) await batch.close()
    else {
      raw._clear()
      this.#kept = raw
    }
    return isWorthIt
  }
}

/** A batch, and how much has been added to it. */
class Filling {
  readonly batch: Batch
  readonly raw: RawBatch | null
  readonly #note: NoteRow
  rows = 0
  bytes = 0

  constructor(batch: Batch, note: NoteRow) {
    this.#note = note
    this.batch = batch
    this.raw = isRaw(batch) ? batch : null
  }

  /** Returns whether more may follow. */
  addSlice(rest: Iterator<StoreWrite>): boolean {
    for (let rows = 0; rows < SLICE_ROWS; rows++) {
      const next = rest.next()
      if (next.done === true) return false
      this.add(next.value)
    }
    return true
  }

  add(write: StoreWrite): void {
    const { key, value } = write
    const { batch, raw } = this
    this.#note(write)
    this.rows++
    this.bytes += key.length + (value?.length ?? 0)
    if (raw === null) {
      if (value === null) batch.del(key)
      else batch.put(key, value)
    } else if (value === null) raw._del(key)
    else raw._put(key, value)
  }
}
