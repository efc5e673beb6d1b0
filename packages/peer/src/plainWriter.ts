import { copyInto } from '@kvorum/model'

/**
 * Writes msgpack values one behind the other, byte for byte as the library does, for those messages of which thousands are sent
 * a second. Its memory is used again and again.
 */
export class PlainWriter {
  length = 0
  #bytes: Buffer = Buffer.allocUnsafeSlow(BYTES_MIN)

  list(items: number): void {
    this.#room(5)
    if (items < 16) this.#bytes[this.length++] = 0x90 + items
    else if (items < 0x1_00_00) this.#sized(0xdc, items, 2)
    else this.#sized(0xdd, items, 4)
  }

  /** A whole number, not below 0. */
  number(value: number): void {
    this.#room(9)
    if (value < 0x80) this.#bytes[this.length++] = value
    else if (value < 0x1_00) this.#sized(0xcc, value, 1)
    else if (value < 0x1_00_00) this.#sized(0xcd, value, 2)
    else if (value < 0x1_00_00_00_00) this.#sized(0xce, value, 4)
    else {
      this.#bytes[this.length] = 0xcb
      this.length = this.#bytes.writeDoubleBE(value, this.length + 1)
    }
  }

  bool(value: boolean): void {
    this.#room(1)
    this.#bytes[this.length++] = value ? 0xc3 : 0xc2
  }

  bytes(value: Uint8Array): void {
    const { length } = value
    this.#room(5 + length)
    if (length < 0x1_00) this.#sized(0xc4, length, 1)
    else if (length < 0x1_00_00) this.#sized(0xc5, length, 2)
    else this.#sized(0xc6, length, 4)
    this.#bytes.set(value, this.length)
    this.length += length
  }

  /** Values that are encoded already. */
  encoded(values: Uint8Array): void {
    this.#room(values.length)
    this.#bytes.set(values, this.length)
    this.length += values.length
  }

  /** Takes out the first bytes. */
  moveTo(target: Buffer, at: number, bytes: number): void {
    copyInto(target, at, this.#bytes, 0, bytes)
    if (bytes < this.length) this.#bytes.copyWithin(0, bytes, this.length)
    this.length -= bytes
  }

  /** Begins anew. What a large message took is given back. */
  clear(): void {
    this.length = 0
    if (this.#bytes.length > BYTES_KEPT_MAX) this.#bytes = Buffer.allocUnsafeSlow(BYTES_MIN)
  }

  #sized(token: number, value: number, width: number): void {
    const bytes = this.#bytes
    bytes[this.length++] = token
    for (let shift = 8 * (width - 1); shift >= 0; shift -= 8) bytes[this.length++] = value >>> shift
  }

  #room(bytes: number): void {
    if (this.length + bytes <= this.#bytes.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.#bytes.length, this.length + bytes))
    this.#bytes.copy(larger, 0, 0, this.length)
    this.#bytes = larger
  }
}

const BYTES_MIN = 64 * 1024
const BYTES_KEPT_MAX = 2 * 1024 * 1024
