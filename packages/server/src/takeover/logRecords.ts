import { open, type FileHandle } from 'node:fs/promises'
import { LIMITS, MalformedError } from '@kvorum/model'
import { codec, type pb } from '@kvorum/protocol'
import { crc32c } from '@kvorum/storage'
import { readAt } from '@kvorum/backup'
import { SnapshotError } from '../snapshot/sourceFile.js'

/**
 * The files of etcd's log hold frames, one behind the other, and zeros behind the last:
 *
 *     length (8, little-endian): bytes of the record in the lower 56 bits; the highest bit says that padding follows,
 *     and the three lowest of the highest byte how many bytes of it
 *     walpb.LogRecord: kind, CRC-32C of the data of all records so far, data
 *
 * Each file begins with the checksum at which the one before it ended.
 */
export const RECORD = { metadata: 1, entry: 2, state: 3, checksum: 4, snapshot: 5 } as const

/** Where a record lies, to be read again. */
export interface RecordPlace {
  readonly at: number
  readonly bytes: number
}

export interface LogRecord extends RecordPlace {
  readonly kind: number
  readonly data: Uint8Array
}

/** Of all records so far; 0: none has been read. */
export interface Chain {
  checksum: number
}

const LENGTH_BYTES = 8
const SECTOR_BYTES = 512
const READ_BYTES = 1024 * 1024
const RECORD_CODEC = codec('walpb.LogRecord')

export class LogFile {
  readonly path: string
  readonly #handle: FileHandle
  #window: { readonly at: number; readonly bytes: Buffer } = { at: 0, bytes: Buffer.alloc(0) }

  private constructor(path: string, handle: FileHandle) {
    this.path = path
    this.#handle = handle
  }

  /** Throws SnapshotError. */
  static async open(path: string): Promise<LogFile> {
    try {
      return new LogFile(path, await open(path, 'r'))
    } catch (error) {
      throw new SnapshotError(`${path} cannot be read (${(error as NodeJS.ErrnoException).code}).`)
    }
  }

  close(): Promise<void> {
    return this.#handle.close()
  }

  /**
   * All records in their order, each checked. `isLast`: etcd was writing this file, and its last record may be there in
   * part; it was synced before anybody was told of it, so then nobody was, and it counts as not written. Returns whether
   * that was so. Any other damage throws SnapshotError.
   */
  async *records(chain: Chain, isLast: boolean): AsyncGenerator<LogRecord, boolean, undefined> {
    const { size } = await this.#handle.stat()
    for (let at = 0; at < size;) {
      const head = await this.#read(at, Math.min(LENGTH_BYTES, size - at))
      const frame = head.length < LENGTH_BYTES ? null : frameOf(head)
      if (frame?.bytes === 0) {
        if (await this.#wasSynced(at, size)) throw this.#damaged(at)
        return isLast && !(await this.#isEmptyFrom(at, size))
      }
      const place = { at: at + LENGTH_BYTES, bytes: frame?.bytes ?? 0 }
      const end = place.at + place.bytes + (frame?.padding ?? 0)
      if (frame === null || end > size || place.bytes > LIMITS.etcdRecordBytesMax) {
        if (isLast && !(await this.#wasSynced(at, size))) return true
        throw this.#damaged(at)
      }
      const record = checked(await this.#read(place.at, place.bytes), chain)
      if (record === null) {
        const mayBeTorn = isLast && hasEmptySector(await this.#read(place.at, end - place.at), place.at)
        if (mayBeTorn && !(await this.#wasSynced(at, size))) return true
        throw this.#damaged(at)
      }
      yield { ...place, kind: record.type, data: record.data }
      at = end
    }
    return false
  }

  /** The data of a record that has been checked before. */
  async data({ at, bytes }: RecordPlace): Promise<Uint8Array> {
    return RECORD_CODEC.decode(await this.#read(at, bytes)).data
  }

  /**
   * Whether the frame at `at` was once whole on disk. etcd writes entries, then its state, and syncs before it writes
   * anything else. So a record behind such a pair proves that everything before the pair was synced.
   */
  async #wasSynced(at: number, size: number): Promise<boolean> {
    const kinds = kindsIn(await readAt(this.#handle, at, Math.min(size - at, LIMITS.etcdRecordBytesMax)))
    return kinds.some(
      (kind, i) => kind === RECORD.entry && kinds[i + 1] === RECORD.state && i + 2 < kinds.length,
    )
  }

  /** Whether only zeros follow, as behind the last record. Anything else is the rest of a write whose beginning is missing. */
  async #isEmptyFrom(at: number, size: number): Promise<boolean> {
    const zeros = Buffer.alloc(READ_BYTES)
    for (let from = at; from < size; from += READ_BYTES) {
      const bytes = await this.#read(from, Math.min(READ_BYTES, size - from))
      if (!bytes.equals(zeros.subarray(0, bytes.length))) return false
    }
    return true
  }

  async #read(at: number, bytes: number): Promise<Buffer> {
    const from = at - this.#window.at
    if (from >= 0 && from + bytes <= this.#window.bytes.length)
      return this.#window.bytes.subarray(from, from + bytes)
    this.#window = { at, bytes: await readAt(this.#handle, at, Math.max(bytes, READ_BYTES)) }
    return this.#window.bytes.subarray(0, bytes)
  }

  #damaged(at: number): SnapshotError {
    return new SnapshotError(`${this.path} is damaged at byte ${at}.`)
  }
}

function frameOf(head: Buffer): { bytes: number; padding: number } {
  const bytes = head.readUIntLE(0, 6) + head[6]! * 2 ** 48
  return { bytes, padding: head[7]! >= 0x80 ? head[7]! & 7 : 0 }
}

const KINDS: readonly number[] = Object.values(RECORD)

/** Of the records that can be made out behind the first frame, whose length is not trusted. Frames begin at multiples of 8. */
function kindsIn(bytes: Buffer): number[] {
  const kinds: number[] = []
  for (let at = LENGTH_BYTES; at + LENGTH_BYTES <= bytes.length; at += LENGTH_BYTES) {
    if (bytes.readUInt32LE(at) === 0) continue
    const from = at + LENGTH_BYTES
    const frame = frameOf(bytes.subarray(at, from))
    const length = frame.bytes + frame.padding
    if (length % LENGTH_BYTES !== 0 || from + length > bytes.length) continue
    const record = decoded(bytes.subarray(from, from + frame.bytes))
    if (record === null || !KINDS.includes(record.type)) continue
    kinds.push(record.type)
    at += length
  }
  return kinds
}

/** Null: the bytes are no record, or not the one that was written. */
function checked(bytes: Buffer, chain: Chain): pb.LogRecord | null {
  const record = decoded(bytes)
  if (record === null) return null
  if (record.type === RECORD.checksum) {
    if (chain.checksum !== 0 && chain.checksum !== record.crc) return null
    chain.checksum = record.crc
    return record
  }
  const checksum = crc32c(record.data, chain.checksum)
  if (checksum !== record.crc) return null
  chain.checksum = checksum
  return record
}

function decoded(bytes: Buffer): pb.LogRecord | null {
  try {
    return RECORD_CODEC.decode(bytes)
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

/** Files are made full of zeros: a sector of them within a record has not been written. */
function hasEmptySector(bytes: Buffer, at: number): boolean {
  for (let from = 0; from < bytes.length;) {
    const to = Math.min(bytes.length, from + SECTOR_BYTES - ((at + from) % SECTOR_BYTES))
    if (bytes.subarray(from, to).every(byte => byte === 0)) return true
    from = to
  }
  return false
}
