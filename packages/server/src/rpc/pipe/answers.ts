import { LIMITS, type KvError } from '@kvorum/model'
import { errorFor, STATUS, type Init, type pb } from '@kvorum/protocol'
import type { StreamOut } from '../handler.js'
import { LargeRange } from '../largeRange.js'

type Answer = Init<pb.PipedAnswer> & { readonly number: number }

/** A large answer that waits to add its next part. */
interface Turn {
  /** How many answers have to be handed on before it, counted from the first of the stream. */
  readonly after: number
  readonly resume: () => void
}

const UNREAD = {
  code: STATUS.resourceExhausted.grpc,
  details: 'the client is not reading its responses',
  outcome: 'applied',
} as const

/**
 * Answers on their way to the client of one stream. What is ready in one turn leaves together. A large answer leaves in parts, so
 * that the small ones need not wait for it. Each part waits only for what came before it, so that they cannot hold it up for ever.
 * No more is handed to the transport than the client reads.
 */
export class Answers {
  readonly #out: StreamOut<Partial<pb.PipeResponse>>
  readonly #emptied: () => void
  #ready: Answer[] = []
  /** Of those, how many have been sent. */
  #sent = 0
  /** Numbers of large answers that are not sent to their end. */
  readonly #large = new Set<number>()
  /** In the order in which they came. */
  readonly #turns: Turn[] = []
  /** Answers and parts that have been handed on since the stream began. */
  #handedOn = 0
  /** Bytes that wait here, and bytes that the transport has. */
  #held = 0
  #passed = 0
  #scheduled = false
  #isReading = true
  #closed = false

  /** `emptied` runs when nothing waits here any more. */
  constructor(out: StreamOut<Partial<pb.PipeResponse>>, emptied: () => void) {
    this.#out = out
    this.#emptied = emptied
  }

  /** Answers that have not been handed on. */
  get waiting(): number {
    return this.#ready.length - this.#sent + this.#large.size
  }

  /** For an answer that leaves in parts, resolves when the last has been queued or the rest dropped. */
  add(number: number, response: Uint8Array | LargeRange): Promise<void> | null {
    if (response instanceof LargeRange) return this.#addRange(number, response)
    if (this.#held + response.length > LIMITS.pipedAnswersBytesMax) this.#push({ number, ...UNREAD })
    else if (response.length > LIMITS.pipedMessageBytes) return this.#addLarge(number, response)
    else this.#push({ number, response })
    return null
  }

  refuse(number: number, error: KvError): void {
    const { grpc: code, message: details } = errorFor(error)
    this.#push({ number, code, details, outcome: error.outcome })
  }

  /** The client does not wait for it any more. */
  drop(number: number): void {
    this.#large.delete(number)
  }

  close(): void {
    this.#closed = true
    this.#large.clear()
    this.#ready = []
    this.#sent = 0
    for (const { resume } of this.#turns.splice(0)) resume()
  }

  // --- large ones

  async #addRange(number: number, range: LargeRange): Promise<void> {
    this.#large.add(number)
    try {
      await this.#addParts(number, piecesOf(range))
      this.#endLarge({ number })
    } catch {
      // Clients take this for a server that was not available, and may ask again.
      this.#endLarge({ number, code: STATUS.unavailable.grpc, details: 'a large response was interrupted' })
    } finally {
      range.close()
    }
  }

  async #addLarge(number: number, response: Uint8Array): Promise<void> {
    this.#large.add(number)
    this.#held += response.length
    await this.#addParts(number, [response])
    this.#held -= response.length
    this.#endLarge({ number })
    // An answer that was dropped adds nothing more, so nothing else may come to resume reading.
    this.#read(this.#held < LIMITS.pipedAnswersBytesUnread)
  }

  #endLarge(last: Answer): void {
    if (this.#large.delete(last.number)) this.#push(last)
  }

  /** As much as one message has, whenever it is its turn. */
  async #addParts(number: number, pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<void> {
    let left = 0
    for await (const piece of pieces)
      for (let at = 0; at < piece.length;) {
        if (left === 0) {
          await this.#turn()
          left = LIMITS.pipedMessageBytes
        }
        if (!this.#large.has(number)) return
        const part = piece.subarray(at, at + left)
        this.#push({ number, response: part, more: true })
        at += part.length
        left -= part.length
      }
  }

  #turn(): Promise<void> {
    if (this.#closed) return Promise.resolve()
    return new Promise(resume => {
      this.#turns.push({ after: this.#handedOn + this.#ready.length - this.#sent, resume })
      this.#schedule()
    })
  }

  // --- sending

  #push(answer: Answer): void {
    if (this.#closed) return
    this.#ready.push(answer)
    this.#held += sizeOf(answer)
    this.#read(this.#held < LIMITS.pipedAnswersBytesUnread)
    this.#schedule()
  }

  #read(isReading: boolean): void {
    if (this.#isReading === isReading) return
    this.#isReading = isReading
    this.#out.flow(isReading)
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    process.nextTick(this.#flush)
  }

  readonly #flush = (): void => {
    this.#scheduled = false
    while (this.#hasRoom()) {
      this.#wake()
      if (this.#sent === this.#ready.length) break
      this.#sendSome()
    }
    if (this.#closed) return
    if (this.#sent < this.#ready.length) return this.#forgetSent()
    this.#ready = []
    this.#sent = 0
    if (this.waiting === 0) this.#emptied()
  }

  /** A busy client may never let the queue run empty. Waiting for half of it keeps the copying cheap. */
  #forgetSent(): void {
    if (2 * this.#sent < this.#ready.length) return
    this.#ready = this.#ready.slice(this.#sent)
    this.#sent = 0
  }

  #hasRoom(): boolean {
    return this.#passed < LIMITS.pipedBytesSent
  }

  /** One message. */
  #sendSome(): void {
    const from = this.#sent
    let bytes = 0
    while (this.#sent < this.#ready.length && bytes < LIMITS.pipedMessageBytes)
      bytes += sizeOf(this.#ready[this.#sent++]!)
    this.#handedOn += this.#sent - from
    this.#held -= bytes
    this.#passed += bytes
    this.#read(this.#held < LIMITS.pipedAnswersBytesUnread)
    const answers =
      from === 0 && this.#sent === this.#ready.length ? this.#ready : this.#ready.slice(from, this.#sent)
    this.#out.send({ answers } as Partial<pb.PipeResponse>, () => {
      this.#passed -= bytes
      this.#schedule()
    })
  }

  /** One part of each large answer whose turn it is. */
  #wake(): void {
    while (this.#turns.length > 0 && this.#turns[0]!.after <= this.#handedOn) this.#turns.shift()!.resume()
  }
}

/** With what an answer takes beside its bytes. */
const sizeOf = ({ response }: Answer): number => 32 + (response?.length ?? 0)

async function* piecesOf(range: LargeRange): AsyncGenerator<Uint8Array, void, undefined> {
  yield range.head
  for await (const pieces of range.pairs()) yield* pieces
  yield range.tail
}
