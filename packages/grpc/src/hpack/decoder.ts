import { isAllowed, type Field } from '../fields.js'
import { CODE, ConnectionError } from '../frames.js'
import { decodeHuffman } from './huffman.js'
import { STATIC_FIELDS } from './staticTable.js'

/** What a field takes in a table beside its text (RFC 7541, section 4.1). */
const FIELD_BYTES = 32
/** The size that both sides begin with; this side never allows more. */
export const TABLE_BYTES_MAX = 4096

/**
 * Header blocks of one connection, in the order in which they come: each may add to the table that the next ones point
 * into.
 */
export class HpackDecoder {
  readonly #listBytesMax: number
  /** Newest last. */
  #table: Field[] = []
  #tableBytes = 0
  #tableBytesMax = TABLE_BYTES_MAX
  /** Counts changes of the table: while it stands still, equal blocks mean equal fields. */
  #changes = 0
  #onlyAllowed = true
  #bytes: Uint8Array = new Uint8Array(0)
  #at = 0

  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax
  }

  get changes(): number {
    return this.#changes
  }

  /** No field has come that a request must not have. False: one may be in the table, and come again from there. */
  get onlyAllowed(): boolean {
    return this.#onlyAllowed
  }

  /** Null: more fields than are allowed. They are read all the same, for what they add to the table. */
  decode(block: Uint8Array): Field[] | null {
    this.#bytes = block
    this.#at = 0
    const fields: Field[] = []
    let listBytes = 0
    while (this.#at < block.length) {
      const first = block[this.#at]!
      if ((first & 0xe0) === 0x20) {
        if (fields.length > 0) throw malformed('table size update after a header field')
        this.#resize(this.#integer(5))
        continue
      }
      const field = this.#field(first)
      listBytes += sizeOf(field)
      if (listBytes <= this.#listBytesMax) fields.push(field)
    }
    return listBytes > this.#listBytesMax ? null : fields
  }

  #field(first: number): Field {
    if (first & 0x80) return this.#indexed(this.#integer(7))
    const kept = (first & 0x40) !== 0
    const index = this.#integer(kept ? 6 : 4)
    const name = index === 0 ? this.#string() : this.#indexed(index)[0]
    const field = [name, this.#string()] as const
    if (!isAllowed(field)) this.#onlyAllowed = false
    if (kept) this.#keep(field)
    return field
  }

  #indexed(index: number): Field {
    const field =
      index <= STATIC_FIELDS.length
        ? STATIC_FIELDS[index - 1]
        : this.#table[this.#table.length - (index - STATIC_FIELDS.length)]
    if (field === undefined) throw malformed(`index ${index} is not in any table`)
    return field
  }

  #keep(field: Field): void {
    this.#changes++
    this.#table.push(field)
    this.#tableBytes += sizeOf(field)
    this.#evict()
  }

  #resize(bytes: number): void {
    if (bytes > TABLE_BYTES_MAX)
      throw malformed(`table size of ${bytes} bytes exceeds the limit of ${TABLE_BYTES_MAX}`)
    this.#changes++
    this.#tableBytesMax = bytes
    this.#evict()
  }

  #evict(): void {
    let oldest = 0
    while (this.#tableBytes > this.#tableBytesMax) this.#tableBytes -= sizeOf(this.#table[oldest++]!)
    if (oldest > 0) this.#table.splice(0, oldest)
  }

  /** A number whose first bits share a byte with something else (RFC 7541, section 5.1). */
  #integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1
    let value = this.#byte() & mask
    if (value < mask) return value
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte()
      value += (byte & 127) << shift
      if (byte < 128) return value
    }
    throw malformed('integer is too large')
  }

  #string(): string {
    const huffman = (this.#bytes[this.#at]! & 0x80) !== 0
    const length = this.#integer(7)
    const start = this.#at
    this.#at += length
    if (this.#at > this.#bytes.length) throw malformed('header field is truncated')
    if (huffman) return decodeHuffman(this.#bytes, start, this.#at)
    return Buffer.from(this.#bytes.buffer, this.#bytes.byteOffset + start, length).toString('latin1')
  }

  #byte(): number {
    const byte = this.#bytes[this.#at++]
    if (byte === undefined) throw malformed('header field is truncated')
    return byte
  }
}

const sizeOf = ([name, value]: Field): number => name.length + value.length + FIELD_BYTES

const malformed = (what: string): ConnectionError =>
  new ConnectionError(CODE.compressionError, `invalid header block: ${what}`)
