import { SNAPPY } from './tableFormat.js'

/**
 * Unpacks one block at a time, only as far as it is read, into memory that is used again. Libraries unpack all of it into a new
 * buffer, which takes longer than the rest of a get. The block's checksum must have been verified.
 *
 *     Snappy: varint length, then runs. The low two bits of a run's first byte:
 *     0: the bytes follow   1, 2, 3: they repeat earlier ones, and 1, 2 or 4 more bytes say how far back
 */

/** Larger blocks hold a large value, and are left to LevelDB's threads. */
export const UNPACKED_BYTES_MAX = 64 * 1024

/** Runs are copied in steps of this size, which go past their end. */
const STEP_BYTES = 16
const PACKED_AT = UNPACKED_BYTES_MAX + STEP_BYTES
/** From this length on, a call into native code is quicker than a loop. Repeats, which may overlap, have at most 64 bytes. */
const NATIVE_BYTES_MIN = 512

/** The unpacked block from 0 on; the packed one lies behind it. V8 compiles access to a constant array without most checks. */
export const UNPACKED: Buffer = Buffer.alloc(2 * PACKED_AT)
const BYTES = UNPACKED
const WORDS = new DataView(BYTES.buffer, BYTES.byteOffset)

const block = { length: 0, unpacked: 0, readAt: 0 }

/** `stored` ends with the byte that says how it is packed. False: it is too large. */
export function beginBlock(stored: Uint8Array): boolean {
  if (stored.length > UNPACKED_BYTES_MAX) return false
  const isPacked = stored[stored.length - 1] === SNAPPY
  BYTES.set(stored, isPacked ? PACKED_AT : 0)
  block.readAt = PACKED_AT
  block.length = isPacked ? readLength() : stored.length - 1
  block.unpacked = isPacked ? 0 : block.length
  return block.length <= UNPACKED_BYTES_MAX
}

function readLength(): number {
  for (let length = 0, scale = 1; ; scale *= 128) {
    const byte = BYTES[block.readAt++]!
    length += (byte & 0x7f) * scale
    if (byte < 0x80) return Math.min(length, UNPACKED_BYTES_MAX + 1) | 0
  }
}

/** Makes `UNPACKED` valid up to `end`, or to the end of the block. */
export function unpackTo(end: number): void {
  const wanted = Math.min(end, block.length)
  let at = block.readAt
  let to = block.unpacked
  while (to < wanted) {
    const tag = BYTES[at]!
    const next = WORDS.getInt32(at + 1, true)
    const run = RUNS[tag]!
    // All ones or all zeros. The kinds of runs alternate at random, so a branch would often be guessed wrongly.
    const isLiteral = run >> 31
    const distance = (next & DISTANCE_MASKS[tag & 3]!) | (run & 0x700)
    let length = run & 0xff
    at = (at + ((run >> 16) & 7)) | 0
    if (length === 0) length = ((next & (-1 >>> (8 * (63 - (tag >> 2))))) + 1) | 0
    const from = (at & isLiteral) | ((to - distance) & ~isLiteral)
    at = (at + (length & isLiteral)) | 0
    copy(from, to, length)
    to = (to + length) | 0
  }
  block.readAt = at
  block.unpacked = to
}

/** A repeat may overlap with what it makes. */
function copy(from: number, to: number, length: number): void {
  const distance = (to - from) >>> 0
  if (distance < 4) for (let i = 0; i < length; i++) BYTES[to + i] = BYTES[from + i]!
  else if (length >= NATIVE_BYTES_MIN) BYTES.copyWithin(to, from, from + length)
  else {
    let i = 0
    do {
      const source = (from + i) | 0
      const target = (to + i) | 0
      WORDS.setInt32(target, WORDS.getInt32(source, true), true)
      WORDS.setInt32((target + 4) | 0, WORDS.getInt32((source + 4) | 0, true), true)
      WORDS.setInt32((target + 8) | 0, WORDS.getInt32((source + 8) | 0, true), true)
      WORDS.setInt32((target + 12) | 0, WORDS.getInt32((source + 12) | 0, true), true)
    } while ((i += STEP_BYTES) < length)
  }
}

/** No distance in a block of this size has more than two bytes. */
const DISTANCE_MASKS = Int32Array.of(0, 0xff, 0xffff, 0xffff)

/** By a run's first byte. Bits 0 to 7: its length, or 0 if that follows. 8 to 10: of its distance. 16 to 18: bytes of its head. 31: a literal. */
const RUNS = Int32Array.from({ length: 256 }, (_, tag) => {
  const [kind, length] = [tag & 3, (tag >> 2) + 1]
  if (kind === 0) return (1 << 31) | (length > 60 ? (length - 59) << 16 : (1 << 16) | length)
  if (kind === 1) return (2 << 16) | ((tag >> 5) << 8) | (((tag >> 2) & 7) + 4)
  return ((kind === 2 ? 3 : 5) << 16) | length
})
