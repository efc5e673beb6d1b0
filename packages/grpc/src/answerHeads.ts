import type { Field } from './fields.js'
import { FLAG, FRAME } from './frames.js'
import type { FrameWriter } from './frameWriter.js'
import { TABLE_BYTES_MAX } from './hpack/decoder.js'

/** How a call ends: a code of gRPC, and what it says beside it. */
export interface Status {
  readonly code: number
  readonly details: string
  /** Names in lower case; what belongs to one that ends in `-bin` is in base64. */
  readonly metadata?: readonly Field[]
}

/** Beginnings of fields (RFC 7541, section 6), and places in the tables. */
const INDEXED = 0x80
const KEPT = 0x40
const NOT_KEPT = 0x00
const EMPTY_TABLE = 0x20
const STATUS_200 = 8
const CONTENT_TYPE = 31
const FIRST_KEPT = 62

const text = (value: string): Buffer => Buffer.from(value, 'latin1')

/** A length of less than 127 takes one byte; after that come groups of seven bits, least first. */
function string(value: string): Buffer {
  const bytes = text(value)
  if (bytes.length < 127) return Buffer.concat([Buffer.of(bytes.length), bytes])
  const length = [127]
  let rest = bytes.length - 127
  for (; rest >= 128; rest >>>= 7) length.push((rest & 127) | 128)
  length.push(rest)
  return Buffer.concat([Buffer.from(length), bytes])
}

const literal = ([name, value]: Field): Buffer =>
  Buffer.concat([Buffer.of(NOT_KEPT), string(name), string(value)])

const TYPE = string('application/grpc')
const DONE = Buffer.concat([string('grpc-status'), string('0')])
const HEAD = {
  /** The first head of a connection adds its type to the client's table. */
  first: Buffer.concat([Buffer.of(INDEXED | STATUS_200, KEPT | CONTENT_TYPE), TYPE]),
  beforeDone: Buffer.of(INDEXED | STATUS_200, INDEXED | FIRST_KEPT),
  later: Buffer.of(INDEXED | STATUS_200, INDEXED | (FIRST_KEPT + 1)),
  // 31 does not fit into four bits.
  plain: Buffer.concat([Buffer.of(INDEXED | STATUS_200, NOT_KEPT | 15, CONTENT_TYPE - 15), TYPE]),
}
const TRAILER = {
  first: Buffer.concat([Buffer.of(KEPT), DONE]),
  later: Buffer.of(INDEXED | FIRST_KEPT),
  plain: Buffer.concat([Buffer.of(NOT_KEPT), DONE]),
}

/**
 * Header blocks of answers. All successful ones are the same, so their two fields are put into the client's table once,
 * and take three bytes from then on.
 */
export class AnswerHeads {
  readonly #out: FrameWriter
  #kept: 'nothing' | 'type' | 'both' = 'nothing'
  #usesTable = true
  /** The client has made its table smaller: the next block has to say that this side knows. */
  #owesResize = false

  constructor(out: FrameWriter) {
    this.#out = out
  }

  /** As the client's settings say. */
  limitTable(bytes: number): void {
    if (bytes >= TABLE_BYTES_MAX || !this.#usesTable) return
    this.#usesTable = false
    this.#owesResize = true
  }

  head(stream: number, fields: readonly Field[] | null = null): void {
    const block = this.#usualHead()
    this.#write(stream, 0, fields === null ? block : Buffer.concat([block, ...fields.map(literal)]))
  }

  #usualHead(): Buffer {
    if (!this.#usesTable) return HEAD.plain
    const block = this.#kept === 'both' ? HEAD.later : this.#kept === 'type' ? HEAD.beforeDone : HEAD.first
    if (this.#kept === 'nothing') this.#kept = 'type'
    return block
  }

  /** The end of a call that went well, after its head. */
  done(stream: number): void {
    if (!this.#usesTable) return this.#write(stream, FLAG.endStream, TRAILER.plain)
    const block = this.#kept === 'both' ? TRAILER.later : TRAILER.first
    this.#kept = 'both'
    this.#write(stream, FLAG.endStream, block)
  }

  /** The end of one that did not; where there was no head, this is it as well. */
  refusal(stream: number, hasHead: boolean, status: Status): void {
    const block = refusalBlock(status)
    this.#write(stream, FLAG.endStream, hasHead ? block.subarray(HEAD.plain.length) : block)
  }

  /** To somebody who does not speak gRPC. */
  httpRefusal(stream: number, status: string): void {
    this.#write(stream, FLAG.endStream, literal([':status', status]))
  }

  /** Of an answer to him. */
  http(stream: number, status: string, fields: readonly Field[]): void {
    this.#write(stream, 0, Buffer.concat([[':status', status] as const, ...fields].map(literal)))
  }

  #write(stream: number, flags: number, block: Buffer): void {
    const resize = this.#owesResize
    this.#owesResize = false
    this.#out.head(block.length + (resize ? 1 : 0), FRAME.headers, flags | FLAG.endHeaders, stream)
    if (resize) this.#out.u8(EMPTY_TABLE)
    this.#out.bytes(block)
  }
}

/** An overloaded server gives the same few to most calls. */
const refusalBlocks = new WeakMap<Status, Buffer>()

function refusalBlock(status: Status): Buffer {
  const known = refusalBlocks.get(status)
  if (known !== undefined) return known
  const { code, details, metadata = [] } = status
  const fields: Field[] = [
    ['grpc-status', String(code)],
    ['grpc-message', percentEncoded(details)],
    ...metadata,
  ]
  const block = Buffer.concat([HEAD.plain, ...fields.map(literal)])
  refusalBlocks.set(status, block)
  return block
}

/** As gRPC wants it: printable ASCII stays, and every other byte of the text's UTF-8 becomes %XX. */
const percentEncoded = (details: string): string =>
  /^[\x20-\x24\x26-\x7e]*$/.test(details)
    ? details.slice(0, DETAILS_MAX)
    : [...Buffer.from(details.slice(0, DETAILS_MAX / 3))]
        .map(byte =>
          byte >= 0x20 && byte <= 0x7e && byte !== 0x25
            ? String.fromCharCode(byte)
            : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`,
        )
        .join('')

/** A refusal has to fit into one frame, also where each character is three bytes, and each of these three letters. */
const DETAILS_MAX = 4096
