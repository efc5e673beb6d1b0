import { setImmediate as nextRound } from 'node:timers/promises'
import type { ReplyHeader } from '@kvorum/model'
import { codec, type HeaderMessage } from '@kvorum/protocol'
import { responseHeader, type Edge } from '../edge/edge.js'
import type { KeptPages, Pieces } from '../edge/keptPages.js'
import type { RangeEnd } from './rangePages.js'

const RESPONSE = codec('etcdserverpb.RangeResponse')

/**
 * The answer to a range that is too large to be one piece of work. gRPC says the length of a message in front of it, so
 * all pages are there before anything is sent, kept or measured (see gatherRange.ts).
 *
 * Encoded messages one behind the other are one message: `head`, then `pairs`, then `tail`. Whoever has one closes it.
 */
export class LargeRange {
  readonly header: HeaderMessage
  readonly end: RangeEnd
  readonly head: Uint8Array
  readonly tail: Uint8Array
  /** Of the whole message. */
  readonly length: number
  readonly #pages: KeptPages

  constructor(edge: Edge, header: ReplyHeader, end: RangeEnd, pages: KeptPages) {
    this.header = responseHeader(edge, header)
    this.end = end
    this.head = RESPONSE.encode({ header: this.header })
    this.tail = RESPONSE.encode(end)
    this.length = this.head.length + pages.length + this.tail.length
    this.#pages = pages
    pages.awaitClient()
  }

  /**
   * A page at a time. To be read once; throws AnswerLost. A connection may take all of them at once: the process does
   * something else in between all the same.
   */
  async *pairs(): AsyncGenerator<Pieces, void, undefined> {
    for (const page of this.#pages.take()) {
      yield* page
      await nextRound()
    }
  }

  close(): void {
    this.#pages.close()
  }
}
