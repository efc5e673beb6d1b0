import { SNAPPY } from './tableFormat.js'

/** Larger blocks hold a large value, and are left to LevelDB's threads. */
export const UNPACKED_BYTES_MAX = 64 * 1024

/** Short runs are copied four bytes at a time, which goes past their end. */
const SLACK_BYTES = 8
const PACKED_AT = UNPACKED_BYTES_MAX + SLACK_BYTES
/** From this length on, a call into native code is quicker than a loop. */
const NATIVE_BYTES_MIN = 48

/**
 * Unpacks a block only as far as it is read, into memory that is used again. Libraries unpack all of it into a new buffer, which
 * takes longer than the rest of a get. The block's checksum must have been verified.
 *
 *     Snappy: varint length, then runs. The low two bits of a run's first byte:
 *     0: the bytes follow   1, 2, 3: they repeat earlier ones, and 1, 2 or 4 more bytes say how far back
 */
export class Unpacker {
  /** The unpacked block from 0 on. The packed one lies behind it. */
  readonly bytes: Buffer = Buffer.alloc(2 * PACKED_AT)
  readonly #words = new DataView(this.bytes.buffer, this.bytes.byteOffset)
  /** Of the whole block. */
  length = 0
  #unpacked = 0
  #readAt = 0

  /** `stored` ends with the byte that says how it is packed. False: it is too large. */
  begin(stored: Uint8Array): boolean {
    if (stored.length > UNPACKED_BYTES_MAX) return false
    const isPacked = stored[stored.length - 1] === SNAPPY
    this.bytes.set(stored, isPacked ? PACKED_AT : 0)
    this.#readAt = PACKED_AT
    this.length = isPacked ? this.#readLength() : stored.length - 1
    this.#unpacked = isPacked ? 0 : this.length
    return this.length <= UNPACKED_BYTES_MAX
  }

  /** Makes `bytes` valid up to `end`, or to the end of the block. */
  reach(end: number): void {
    const { bytes } = this
    const words = this.#words
    const wanted = Math.min(end, this.length)
    let at = this.#readAt
    let to = this.#unpacked
    while (to < wanted) {
      const tag = bytes[at++]!
      const next = words.getInt32(at, true)
      let length = (tag >>> 2) + 1
      let from: number
      if ((tag & 3) === 0) {
        if (length > 60) {
          at += length - 60
          length = (next & (-1 >>> (8 * (64 - length)))) + 1
        }
        from = at
        at += length
      } else if ((tag & 3) === 1) {
        length = ((tag >>> 2) & 7) + 4
        from = to - (((tag >>> 5) << 8) | (next & 0xff))
        at++
      } else {
        // No distance in a block of this size has more than two bytes.
        from = to - (next & 0xffff)
        at += (tag & 3) === 2 ? 2 : 4
        // A long repeat comes as several runs with the same distance.
        const same = ((next & 0xffff) << 8) | 2
        for (; to + length < this.length && (words.getInt32(at, true) & 0xff_ff03) === same; at += 3)
          length += (bytes[at]! >>> 2) + 1
      }
      this.#copy(from, to, length)
      to += length
    }
    this.#readAt = at
    this.#unpacked = to
  }

  /** A repeat may overlap with what it makes. */
  #copy(from: number, to: number, length: number): void {
    const { bytes } = this
    const words = this.#words
    const distance = Math.abs(to - from)
    if (length >= NATIVE_BYTES_MIN && distance >= length) bytes.copyWithin(to, from, from + length)
    else if (distance < 4) for (let i = 0; i < length; i++) bytes[to + i] = bytes[from + i]!
    else for (let i = 0; i < length; i += 4) words.setInt32(to + i, words.getInt32(from + i, true), true)
  }

  #readLength(): number {
    for (let length = 0, scale = 1; ; scale *= 128) {
      const byte = this.bytes[this.#readAt++]!
      length += (byte & 0x7f) * scale
      if (byte < 0x80) return length
    }
  }
}
