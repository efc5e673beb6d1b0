/** The hash of a key that LevelDB's filters use. */
export function hashOfKey(key: Uint8Array): number {
  const { length } = key
  let hash = SEED ^ Math.imul(length, MULTIPLIER)
  for (let at = 0; at < length; at += 4) {
    const end = Math.min(at + 4, length)
    let word = 0
    for (let byte = end - 1; byte >= at; byte--) word = (word << 8) | key[byte]!
    hash = Math.imul(hash + word, MULTIPLIER)
    hash ^= hash >>> (end - at === 4 ? 16 : 24)
  }
  return hash
}

const SEED = 0xbc9f_1d34 | 0
const MULTIPLIER = 0xc6a4_a793 | 0

/**
 * The Bloom filters of a table, one for the data blocks that start in each stretch of the file.
 *
 *     each filter: bits, number of probes (1)   their offsets (4 each)   where those begin (4)   log2 of the stretch (1)
 */
export class KeyFilter {
  readonly #bytes: DataView
  readonly #offsetsAt: number
  readonly #shift: number

  /** Copies the block. */
  constructor(block: Uint8Array) {
    this.#bytes = new DataView(new Uint8Array(block).buffer)
    this.#offsetsAt = this.#bytes.getUint32(block.length - 5, true)
    this.#shift = block[block.length - 1]!
  }

  /** False: the data block that starts there has no key with this hash. */
  mayHave(blockStart: number, hash: number): boolean {
    const bytes = this.#bytes
    const offsetAt = this.#offsetsAt + 4 * (blockStart >>> this.#shift)
    const start = bytes.getUint32(offsetAt, true)
    const probesAt = bytes.getUint32(offsetAt + 4, true) - 1
    const bits = 8 * (probesAt - start)
    const step = (hash >>> 17) | (hash << 15)
    for (let probe = bytes.getUint8(probesAt) - 1; probe >= 0; probe--) {
      const bit = ((hash + Math.imul(probe, step)) >>> 0) % bits
      if ((bytes.getUint8(start + (bit >>> 3)) & (1 << (bit & 7))) === 0) return false
    }
    return true
  }
}
