import { copyPart } from '@kvorum/model'

/**
 * Reads msgpack values one behind the other, for those messages of which thousands arrive a second. What it does not expect
 * makes it `odd`, and from then on everything that it returned is without meaning: somebody else has to read the message.
 */
export class PlainReader {
  odd = false
  at: number
  /** Values read so far. */
  items = 0
  readonly #bytes: Buffer

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.at = at
  }

  /** The number of its items. */
  list(): number {
    const token = this.#token()
    if (token >= 0x90 && token < 0xa0) return token - 0x90
    if (token === 0xdc) return this.#sized(2)
    return token === 0xdd ? this.#sized(4) : this.#isOdd()
  }

  /** A whole number, not below 0. */
  number(): number {
    const token = this.#token()
    if (token < 0x80) return token
    if (token === 0xcc) return this.#sized(1)
    if (token === 0xcd) return this.#sized(2)
    if (token === 0xce) return this.#sized(4)
    if (token !== 0xcb || !this.#has(8)) return this.#isOdd()
    const value = this.#bytes.readDoubleBE(this.at)
    this.at += 8
    return Number.isSafeInteger(value) && value >= 0 ? value : this.#isOdd()
  }

  bool(): boolean {
    const token = this.#token()
    if (token !== 0xc2 && token !== 0xc3) this.#isOdd()
    return token === 0xc3
  }

  /** A byte string, where it lies. */
  bytes(): Buffer {
    const from = this.at + this.skipBytes()
    return this.#bytes.subarray(from, this.at)
  }

  /** A byte string that outlives the buffer. */
  copy(): Buffer {
    const from = this.at + this.skipBytes()
    return copyPart(this.#bytes, Math.min(from, this.at), this.at)
  }

  /** Goes behind a byte string and returns how many bytes its header has. */
  skipBytes(): number {
    const token = this.#token()
    const width = token === 0xc4 ? 1 : token === 0xc5 ? 2 : token === 0xc6 ? 4 : this.#isOdd()
    const length = this.#sized(width)
    if (!this.#has(length)) return this.#isOdd()
    this.at += length
    return 1 + width
  }

  #token(): number {
    this.items++
    return this.at < this.#bytes.length ? this.#bytes[this.at++]! : this.#isOdd()
  }

  #sized(width: number): number {
    if (width === 0 || !this.#has(width)) return this.#isOdd()
    let value = 0
    for (const end = this.at + width; this.at < end; this.at++) value = value * 0x100 + this.#bytes[this.at]!
    return value
  }

  #has(bytes: number): boolean {
    return this.at + bytes <= this.#bytes.length
  }

  #isOdd(): 0 {
    this.odd = true
    return 0
  }
}
