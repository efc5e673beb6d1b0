import { concatBytes } from '@kvorum/model'
import { crc32c } from '../bbolt/castagnoli.js'

/**
 * The records of one of LevelDB's logs, or of its manifest, read as LevelDB reads them when it opens: a file is cut into
 * blocks, a record may lie in several of them, and where something is damaged it goes on at the next block without a word.
 *
 *     checksum (4)  length (2)  type (1): 1 whole, 2 first, 3 middle, 4 last part  bytes
 */
export interface LevelRecord {
  /** Where its first part begins in the file. */
  readonly start: number
  /** Where its last part ends. */
  readonly end: number
  readonly payload: Uint8Array
}

export const RECORD_BLOCK_BYTES = 32 * 1024
const HEADER_BYTES = 7
const WHOLE = 1
const FIRST = 2
const LAST = 4

export function* levelRecords(file: Uint8Array): Generator<LevelRecord, void, void> {
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength)
  let parts: Uint8Array[] | null = null
  let start = 0
  let at = 0
  while (at < file.length) {
    const blockEnd = at - (at % RECORD_BLOCK_BYTES) + RECORD_BLOCK_BYTES
    if (blockEnd - at < HEADER_BYTES) {
      at = blockEnd
      continue
    }
    const part = partAt(file, view, at, blockEnd)
    if (part === null) {
      parts = null
      at = blockEnd
      continue
    }
    const { type, bytes } = part
    const end = at + HEADER_BYTES + bytes.length
    if (type === WHOLE || type === FIRST) start = at
    if (type === WHOLE) yield { start, end, payload: bytes }
    else if (type === FIRST) parts = [bytes]
    else parts?.push(bytes)
    if (type === LAST && parts !== null) yield { start, end, payload: concatBytes(...parts) }
    if (type === WHOLE || type === LAST) parts = null
    at = end
  }
}

/** Null where there is none that can be read: the rest of its block is not believed either. */
function partAt(
  file: Uint8Array,
  view: DataView,
  at: number,
  blockEnd: number,
): { readonly type: number; readonly bytes: Uint8Array } | null {
  if (at + HEADER_BYTES > file.length) return null
  const length = view.getUint16(at + 4, true)
  const type = view.getUint8(at + 6)
  const end = at + HEADER_BYTES + length
  if (type < WHOLE || type > LAST || end > blockEnd || end > file.length) return null
  const checksum = unmask(view.getUint32(at, true))
  if (crc32c(file.subarray(at + 6, end)) !== checksum) return null
  return { type, bytes: file.subarray(at + HEADER_BYTES, end) }
}

/** LevelDB stores checksums turned and shifted, because its records may hold checksums themselves. */
const MASK = 0xa282ead8
export function unmask(stored: number): number {
  const turned = (stored - MASK) >>> 0
  return ((turned >>> 17) | (turned << 15)) >>> 0
}
