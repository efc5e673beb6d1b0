import { KEY_TAG_BYTES } from './tableFormat.js'
import { UNPACKED_BYTES_MAX, Unpacker } from './unpacker.js'

/** A value; null: the key was deleted. */
export type Found = Uint8Array | null | 'absent'

const HEAD_BYTES_MAX = 9
const DELETED = 0

/**
 * Finds the newest version of a key in one data block. Its entries are like those of an index (tableFormat.ts), sorted by key,
 * newer versions first. The offsets behind them begin with four zeros, which no entry does.
 */
export class BlockSearch {
  readonly #block = new Unpacker()
  /** Of the entry at hand, with its tag. */
  readonly #key = new Uint8Array(UNPACKED_BYTES_MAX)
  #at = 0

  /** False: it is too large to be searched here. */
  load(stored: Uint8Array): boolean {
    return this.#block.begin(stored)
  }

  find(wanted: Uint8Array): Found {
    const block = this.#block
    const { bytes } = block
    const key = this.#key
    let same = 0
    for (this.#at = 0; ;) {
      block.reach(this.#at + HEAD_BYTES_MAX)
      const shared = this.#varint()
      const rest = this.#varint()
      const valueBytes = this.#varint()
      if (shared + rest === 0) return 'absent'
      const restAt = this.#at
      this.#at += rest + valueBytes
      block.reach(this.#at)
      for (let i = 0; i < rest; i++) key[shared + i] = bytes[restAt + i]!
      const length = shared + rest - KEY_TAG_BYTES
      const common = Math.min(length, wanted.length)
      same = Math.min(same, shared, common)
      while (same < common && key[same] === wanted[same]) same++
      const order = same < common ? key[same]! - wanted[same]! : length - wanted.length
      if (order > 0) return 'absent'
      if (order === 0)
        return key[length] === DELETED ? null : Buffer.from(bytes.subarray(restAt + rest, this.#at))
    }
  }

  #varint(): number {
    for (let value = 0, shift = 0; ; shift += 7) {
      const byte = this.#block.bytes[this.#at++]!
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
  }
}
