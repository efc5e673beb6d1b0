// Not the global one, which a program's tests may replace with a fake timer.
import { setImmediate } from 'node:timers'
import { codec, type pb } from '@kvorum/protocol'

const REQUEST = codec('kvorum.v1.PipeRequest')

type Call = pb.PipedCall

/** Of one message: servers take at least twice as much. */
const MESSAGE_BYTES_MAX = 256 * 1024
/** What a call has beside its request and its metadata: tags, lengths, numbers and its session. */
const CALL_BYTES = 64
const FIELD_BYTES = 8
const GRPC_PREFIX_BYTES = 5
/** Not taken by the connection yet. Calls beyond it go by themselves; without it a slow server would fill the memory. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024

/**
 * What one stream has to say. The gRPC library sends only one message in a round of the event loop, and queues the rest. So the first
 * calls of a round leave at once, and all later ones together at its end.
 */
export class Outbox {
  readonly #write: (message: Buffer, sent: () => void) => void
  #calls: Call[] = []
  #canceled: number[] = []
  #bytes = 0
  /** Bytes that the connection has not taken. */
  #unsent = 0
  #written = 0
  #scheduled = false
  #hasSentInRound = false

  constructor(write: (message: Buffer, sent: () => void) => void) {
    this.#write = write
  }

  get hasRoom(): boolean {
    return this.#bytes + this.#unsent < UNSENT_BYTES_MAX
  }

  /** All that the stream has sent or is about to send. */
  get totalBytes(): number {
    return this.#written + this.#bytes
  }

  add(call: Call): void {
    const bytes = sizeOf(call)
    if (this.#bytes + bytes > MESSAGE_BYTES_MAX) this.flush()
    this.#calls.push(call)
    this.#bytes += bytes
    this.#schedule()
  }

  /** A call that has not been sent yet is dropped. */
  cancel(number: number): void {
    const at = this.#calls.findIndex(call => call.number === number)
    if (at < 0) this.#canceled.push(number)
    else this.#bytes -= sizeOf(this.#calls.splice(at, 1)[0]!)
    this.#schedule()
  }

  /** Numbers of the calls that have not left, and will not. */
  close(): ReadonlySet<number> {
    const unsent = new Set(this.#calls.map(({ number }) => number))
    this.#calls = []
    this.#canceled = []
    return unsent
  }

  #schedule(): void {
    if (this.#scheduled || this.#hasSentInRound) return
    this.#scheduled = true
    process.nextTick(this.flush)
  }

  readonly flush = (): void => {
    this.#scheduled = false
    if (this.#calls.length + this.#canceled.length === 0) return
    const bytes = REQUEST.encode({ calls: this.#calls, canceled: this.#canceled })
    const message = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.#calls = []
    this.#canceled = []
    this.#bytes = 0
    this.#unsent += message.length
    this.#written += GRPC_PREFIX_BYTES + message.length
    this.#write(message, () => (this.#unsent -= message.length))
    if (!this.#hasSentInRound) setImmediate(this.#endRound)
    this.#hasSentInRound = true
  }

  readonly #endRound = (): void => {
    this.#hasSentInRound = false
    this.flush()
  }
}

/** At least what it takes in a message. Names and values of metadata are ASCII. */
const sizeOf = ({ request, metadata }: Call): number =>
  metadata.reduce(
    (sum, { name, value }) => sum + name.length + value.length + FIELD_BYTES,
    request.length + CALL_BYTES,
  )
