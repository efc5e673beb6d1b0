import { getU32 } from '@kvorum/model'
import { CODE, ConnectionError, FRAME_BYTES_MAX, FRAME_HEAD_BYTES } from './frames.js'

/** Takes a frame, whose payload is `bytes` from `start` to `end`: a view of what the socket gave. */
export interface FrameSink {
  frame(type: number, flags: number, stream: number, bytes: Buffer, start: number, end: number): void
}

/** Cuts what comes from a socket into frames. Only a frame that lies in two chunks is copied. */
export class FrameReader {
  readonly #sink: FrameSink
  /** Room for a frame whose end has not come, or for its head as long as that is not whole. */
  #begun: Buffer | null = null
  /** How much of it has come. */
  #length = 0

  constructor(sink: FrameSink) {
    this.#sink = sink
  }

  push(chunk: Buffer): void {
    let at = this.#begun === null ? 0 : this.#complete(this.#begun, chunk, 0)
    while (at < chunk.length) {
      const end = frameEnd(chunk, at)
      if (end > chunk.length) {
        this.#begin(chunk, at, end)
        return
      }
      this.#pass(chunk, at, end)
      at = end
    }
  }

  #begin(bytes: Buffer, at: number, end: number): Buffer {
    this.#length = bytes.length - at
    this.#begun = Buffer.allocUnsafe(end - at)
    bytes.copy(this.#begun, 0, at)
    return this.#begun
  }

  /** Adds `chunk` from `at` on to the frame that has begun. Returns where the next one begins. */
  #complete(begun: Buffer, chunk: Buffer, at: number): number {
    const taken = chunk.copy(begun, this.#length, at)
    this.#length += taken
    if (this.#length < begun.length) return at + taken
    const end = frameEnd(begun, 0)
    if (end > begun.length) return this.#complete(this.#begin(begun, 0, end), chunk, at + taken)
    this.#begun = null
    this.#pass(begun, 0, end)
    return at + taken
  }

  #pass(bytes: Buffer, at: number, end: number): void {
    const stream = getU32(bytes, at + 5) & 0x7fff_ffff
    this.#sink.frame(bytes[at + 3]!, bytes[at + 4]!, stream, bytes, at + FRAME_HEAD_BYTES, end)
  }
}

/** Where the frame that begins at `at` ends; as long as its head is not whole, where that ends. */
function frameEnd(bytes: Buffer, at: number): number {
  if (bytes.length - at < FRAME_HEAD_BYTES) return at + FRAME_HEAD_BYTES
  const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
  if (length > FRAME_BYTES_MAX)
    throw new ConnectionError(
      CODE.frameSizeError,
      `frame of ${length} bytes exceeds the limit of ${FRAME_BYTES_MAX}`,
    )
  return at + FRAME_HEAD_BYTES + length
}
