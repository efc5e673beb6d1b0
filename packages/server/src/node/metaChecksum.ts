import { crc32 } from 'node:zlib'
import { equalBytes, toKeyString, type StoreRow, type StoreWrite } from '@kvorum/model'
import { META_ROW, META_ROWS } from '@kvorum/placement'
import { EngineError } from '@kvorum/storage'
import { rowPages, type Fetch } from './rowPages.js'

/**
 * The meta group's rows (members, users, the shard map) have no checksums in their format, so each store keeps one over all
 * of them, in a row that is sent to nobody:
 *
 *     `N`     start (6): which start of the server wrote it     sum (4): of the CRC-32 of each row's key and value
 *
 * An older release changes the rows and not the sum. So the sum counts only if the newest start in the log wrote it.
 */
export const META_CHECKSUM_ROW = Uint8Array.of(0x4e)

const START_BYTES = 6
const ROW_BYTES = START_BYTES + 4

export const isMetaRow = (key: Uint8Array): boolean => key[0] === META_ROW[0]

export class MetaChecksum {
  readonly #start: number
  readonly #ofRow = new Map<string, number>()
  #sum = 0

  private constructor(start: number) {
    this.#start = start
  }

  /** Of the rows that the store has now. */
  static async read(fetch: Fetch, start: number): Promise<MetaChecksum> {
    const checksum = new MetaChecksum(start)
    for await (const page of rowPages(fetch, META_ROWS)) for (const row of page) checksum.#take(row)
    return checksum
  }

  get row(): StoreRow {
    const value = Buffer.alloc(ROW_BYTES)
    value.writeUIntBE(this.#start, 0, START_BYTES)
    value.writeUInt32BE(this.#sum, START_BYTES)
    return { key: META_CHECKSUM_ROW, value }
  }

  /** The same batch, with the new sum if it changes. Every row of the store passes here, and a generator is slower. */
  covering(writes: Iterable<StoreWrite>): Iterable<StoreWrite> {
    return { [Symbol.iterator]: () => this.#follow(writes[Symbol.iterator]()) }
  }

  #follow(writes: Iterator<StoreWrite>): Iterator<StoreWrite> {
    let written = this.#sum
    return {
      next: () => {
        const next = writes.next()
        if (next.done !== true) {
          if (isMetaRow(next.value.key)) this.#take(next.value)
          return next
        }
        if (this.#sum === written) return next
        written = this.#sum
        return { value: this.row, done: false }
      },
    }
  }

  /** `fetch` must read one moment of the store. */
  verify(fetch: Fetch): Promise<void> {
    return verifyMetaRows(fetch, this.#start)
  }

  #take({ key, value }: StoreWrite): void {
    const name = toKeyString(key)
    const crc = value === null ? 0 : crc32(value, crc32(key))
    this.#sum = (this.#sum - (this.#ofRow.get(name) ?? 0) + crc) >>> 0
    if (value === null) this.#ofRow.delete(name)
    else this.#ofRow.set(name, crc)
  }
}

/** Throws EngineError if the rows are not what `lastStart`, the newest start in the log, has written. */
export async function verifyMetaRows(fetch: Fetch, lastStart: number): Promise<void> {
  const stored = (await fetch({ gets: [META_CHECKSUM_ROW], scans: [] })).values[0]
  if (stored?.length !== ROW_BYTES || Buffer.from(stored).readUIntBE(0, START_BYTES) !== lastStart) return
  const { row } = await MetaChecksum.read(fetch, lastStart)
  if (!equalBytes(row.value, stored))
    throw new EngineError('corrupt', 'The rows of members, users and roles do not match their checksum.')
}
