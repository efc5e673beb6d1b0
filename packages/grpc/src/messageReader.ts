import { gunzipSync, inflateSync } from 'node:zlib'
import type { Status } from './answerHeads.js'
import { STATUS } from './status.js'

/** A flag that says whether the message is compressed, and its length. */
export const PREFIX_BYTES = 5

export interface MessageSink {
  /** Takes one message; it is a view of what the socket gave. */
  received(message: Buffer): void
}

/** Makes of the bytes of one call what its sink takes. */
export interface BodyReader {
  /** Bytes that wait for more. */
  readonly held: number
  /** The length of the message that has begun; 0 if none has, or it has not said yet. */
  readonly announced: number
  /** Reads `bytes` from `start` to `end`. What it returns is why the call cannot go on. */
  push(bytes: Buffer, start: number, end: number, sink: MessageSink): Status | null
}

/** Puts the messages of one call together. */
export class MessageReader implements BodyReader {
  readonly #bytesMax: number
  readonly #encoding: string
  /** What has come of a message whose end has not; with room for more behind it. */
  #begun: Buffer | null = null
  #length = 0

  constructor(bytesMax: number, encoding: string) {
    this.#bytesMax = bytesMax
    this.#encoding = encoding
  }

  /** Bytes of a message that is not whole. */
  get held(): number {
    return this.#length
  }

  get announced(): number {
    return this.#length > PREFIX_BYTES ? this.#begun!.readUInt32BE(1) : 0
  }

  push(bytes: Buffer, start: number, end: number, sink: MessageSink): Status | null {
    let at = start
    while (at < end) {
      if (this.#begun === null) {
        if (end - at >= PREFIX_BYTES) {
          const next = at + PREFIX_BYTES + bytes.readUInt32BE(at + 1)
          const refusal = this.#refuseLength(next - at - PREFIX_BYTES)
          if (refusal !== null) return refusal
          if (next <= end) {
            const problem = this.#pass(bytes, at, next, sink)
            if (problem !== null) return problem
            at = next
            continue
          }
        }
      }
      const taken = this.#keep(bytes, at, end)
      if (typeof taken !== 'number') return taken
      at = taken
      const whole = this.#begun!
      if (this.#length < PREFIX_BYTES || this.#length < PREFIX_BYTES + whole.readUInt32BE(1)) continue
      const length = this.#length
      this.#begun = null
      this.#length = 0
      const problem = this.#pass(whole, 0, length, sink)
      if (problem !== null) return problem
    }
    return null
  }

  /** Adds what belongs to the message that has begun. Returns where the rest of `bytes` begins. */
  #keep(bytes: Buffer, at: number, end: number): number | Status {
    let begun = (this.#begun ??= Buffer.allocUnsafeSlow(BEGUN_BYTES))
    let wanted = PREFIX_BYTES
    if (this.#length >= PREFIX_BYTES) {
      const length = begun.readUInt32BE(1)
      const refusal = this.#refuseLength(length)
      if (refusal !== null) return refusal
      wanted += length
    }
    const next = Math.min(end, at + wanted - this.#length)
    const length = this.#length + next - at
    if (length > begun.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(wanted, length * 2))
      larger.set(begun.subarray(0, this.#length))
      begun = this.#begun = larger
    }
    begun.set(bytes.subarray(at, next), this.#length)
    this.#length = length
    return next
  }

  #refuseLength(length: number): Status | null {
    return length <= this.#bytesMax ? null : tooLarge(length, this.#bytesMax)
  }

  #pass(bytes: Buffer, start: number, end: number, sink: MessageSink): Status | null {
    const message = bytes.subarray(start + PREFIX_BYTES, end)
    const flag = bytes[start]!
    if (flag === 0) {
      sink.received(message)
      return null
    }
    if (flag !== 1) return broken(`the compressed flag of a message must be 0 or 1, not ${flag}`)
    const plain = this.#decompressed(message)
    if (!Buffer.isBuffer(plain)) return plain
    sink.received(plain)
    return null
  }

  #decompressed(message: Buffer): Buffer | Status {
    if (this.#encoding === '' || this.#encoding === 'identity')
      return broken('a message is compressed, but grpc-encoding is not set')
    const decompress =
      this.#encoding === 'gzip' ? gunzipSync : this.#encoding === 'deflate' ? inflateSync : null
    if (decompress === null) {
      const details = `messages compressed with "${this.#encoding}" are not supported; use gzip or deflate`
      return {
        code: STATUS.unimplemented,
        details,
        metadata: [['grpc-accept-encoding', 'identity,deflate,gzip']],
      }
    }
    try {
      return decompress(message, { maxOutputLength: this.#bytesMax })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE')
        return tooLarge(this.#bytesMax + 1, this.#bytesMax)
      return broken(`a message could not be decompressed with ${this.#encoding}`)
    }
  }
}

const BEGUN_BYTES = 1024

const broken = (details: string): Status => ({ code: STATUS.internal, details })

const tooLarge = (length: number, bytesMax: number): Status => ({
  code: STATUS.resourceExhausted,
  details: `grpc: received message larger than max (${length} vs. ${bytesMax})`,
})
