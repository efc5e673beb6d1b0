import { Queue } from '@kvorum/model'
import type { Status } from './answerHeads.js'
import type { Field } from './fields.js'
import type { ClientSocket } from './clientSocket.js'
import { CODE, WINDOW_DEFAULT } from './frames.js'
import type { FrameWriter } from './frameWriter.js'
import type { Head } from './head.js'
import type { BodyReader, MessageSink } from './messageReader.js'
import { prefixOf, type Sending } from './sending.js'

/** What a call needs of its connection. */
export interface CallOwner {
  readonly socket: ClientSocket
  readonly sending: Sending
  /** The call has sent its last frame. */
  callEnded(call: Call): void
  /** Some of what came has been taken: it may be replaced by as much. */
  credit(call: Call): void
}

/** The side of a call that comes from the client. Nothing is called after the call has gone or been ended. */
export interface CallSink {
  /** The first message has `length` bytes, more than its client may send yet. Pausing the call holds the rest back. */
  announced?(length: number): void
  message(bytes: Buffer): void
  /** The client sends no more. */
  halfClosed(): void
  /** The client gave the call up, lost the connection or let the deadline pass. Once, if at all. */
  gone(): void
}

/** A status other than OK, OK, or none at all: the answer was not of gRPC. */
export type Ending = Status | 'done' | 'bare'

interface Piece {
  readonly bytes: Uint8Array
  /** Runs when the piece has been given to the socket. */
  taken: (() => void) | null
}

/** What a message that waits takes beside its bytes. */
const HELD_MESSAGE_BYTES = 128

/** One call, from the server's side. After its end, or after the client has gone, nothing that is asked of it has effect. */
export class Call implements MessageSink {
  readonly id: number
  readonly head: Head
  /** When the client stops waiting, on the process' clock in milliseconds. */
  readonly deadline: number
  readonly reader: BodyReader
  sink: CallSink | null = null
  /** See `keep`. */
  kept = 0
  /** How many bytes more the client takes for this call than its settings say; less, once some were sent. */
  windowChange = 0
  hasHead = false
  /** Further fields for the head that goes out with the first `write`. */
  headFields: readonly Field[] | null = null
  /** How the call ends once all that is queued has been sent. */
  ending: Ending | null = null
  over = false
  /** The client has sent its last frame. */
  remoteOver = false
  /** Of what came, not yet given back to the client as room for more. */
  uncredited = 0
  /** How far `uncredited` may grow. It starts small, so that a burst of large requests stays with the clients. */
  window = WINDOW_DEFAULT
  wasAnnounced = false
  /** Of `held` and of `queuedBytes`, what its connection has counted. */
  countedHeld = 0
  countedQueued = 0
  readonly #owner: CallOwner
  #pieces: Queue<Piece> | null = null
  #last: Piece | null = null
  /** Of the first piece, sent already. */
  #offset = 0
  #queued = 0
  #paused = false
  #delivering = false
  /** Came while the call was paused. */
  #held: Queue<Buffer> | null = null
  #heldBytes = 0
  #heldEnd = false
  #whenOver: (() => void)[] | null = null
  /** Of pieces that were sent, whose senders have not been told. */
  #told: Queue<() => void> | null = null
  #telling = false

  constructor(owner: CallOwner, id: number, head: Head, deadline: number, reader: BodyReader) {
    this.#owner = owner
    this.id = id
    this.head = head
    this.deadline = deadline
    this.reader = reader
  }

  /** The same object for all calls of a connection. */
  get connection(): object {
    return this.#owner
  }

  get socket(): ClientSocket {
    return this.#owner.socket
  }

  /** One message, and the end: all that a call without streams answers. */
  answer(message: Uint8Array): void {
    if (this.#mayWrite()) this.#owner.sending.answer(this, message)
  }

  /** Ends the call with a status other than OK, behind what has been written. */
  refuse(status: Status): void {
    this.endWith(status)
  }

  end(): void {
    this.endWith('done')
  }

  protected endWith(ending: Ending): void {
    if (!this.#mayWrite()) return
    this.ending = ending
    this.#owner.sending.pump(this)
  }

  /** Ends the call without a status, in the middle of a message: clients take it for one that never reached the server. */
  breakOff(): void {
    if (this.over) return
    const { sending } = this.#owner
    sending.out.reset(this.id, CODE.refusedStream)
    sending.schedule()
    this.remoteOver = true
    this.ended()
  }

  /** Ends the call at once, whatever has been written; whoever works on it is told that it is over. */
  fail(status: Status): void {
    if (this.over) return
    const { sending } = this.#owner
    this.gone()
    sending.heads.refusal(this.id, this.hasHead, status)
    sending.schedule()
    this.#owner.callEnded(this)
  }

  write(message: Uint8Array, taken: (() => void) | null = null): void {
    this.writeParts([prefixOf(message.length), message], taken)
  }

  /** One message of `length` bytes. Its pieces are not copied until the client has room for them. */
  writePieces(length: number, pieces: readonly Uint8Array[], taken: () => void): void {
    this.writeParts([prefixOf(length), ...pieces], taken)
  }

  /** The first part of a message of `length` bytes; `writeParts` brings the rest. */
  begin(length: number): void {
    this.writeParts([prefixOf(length)], null)
  }

  /** `taken` runs when all of it has been given to the socket; what it writes follows. */
  writeParts(parts: readonly Uint8Array[], taken: (() => void) | null): void {
    if (!this.#mayWrite()) return
    this.queue(parts, taken)
    this.#owner.sending.pump(this)
  }

  #mayWrite(): boolean {
    return !this.over && this.ending === null
  }

  /** Calls back when nothing more can be sent. */
  whenOver(told: () => void): void {
    if (this.over) told()
    else (this.#whenOver ??= []).push(told)
  }

  #tellOver(): void {
    const waiting = this.#whenOver
    this.#whenOver = null
    if (waiting !== null) for (const told of waiting) told()
  }

  // --- what the client sends

  /** Whether to go on with what the client sends; meanwhile it can send no more than its window allows. */
  flow(reading: boolean): void {
    this.#paused = !reading
    if (this.#delivering) return
    this.#delivering = true
    while (this.#mayDeliver()) {
      const message = this.#held?.shift() ?? null
      if (message === null) break
      this.#heldBytes -= message.length + HELD_MESSAGE_BYTES
      this.sink?.message(message)
    }
    this.#delivering = false
    if (!this.#mayDeliver()) return
    this.#owner.credit(this)
    if (this.#heldEnd) this.receivedEnd()
  }

  #mayDeliver(): boolean {
    return !this.#paused && !this.over
  }

  received(message: Buffer): void {
    if (this.over) return
    if (!this.#paused) return this.sink?.message(message)
    this.#held ??= new Queue()
    this.#held.push(Buffer.from(message))
    this.#heldBytes += message.length + HELD_MESSAGE_BYTES
  }

  /** The message, for a sink that does nothing with it until the client has ended its side. */
  keep(message: Buffer): Buffer {
    // Most clients end it with the message.
    if (this.remoteOver) return message
    this.kept += message.length
    return Buffer.from(message)
  }

  /** What came and nobody has taken, or what is kept of it. */
  get held(): number {
    return this.head.bytes + this.kept + this.#heldBytes + this.reader.held
  }

  receivedEnd(): void {
    this.#heldEnd = this.#paused
    if (!this.#paused) this.sink?.halfClosed()
  }

  get paused(): boolean {
    return this.#paused
  }

  // --- what is queued for the client

  get queuedBytes(): number {
    return this.#queued
  }

  get hasQueued(): boolean {
    return this.#last !== null
  }

  queue(parts: readonly Uint8Array[], taken: (() => void) | null): void {
    const pieces = (this.#pieces ??= new Queue())
    for (const bytes of parts) {
      if (bytes.length === 0) continue
      this.#last = { bytes, taken: null }
      pieces.push(this.#last)
      this.#queued += bytes.length
    }
    if (taken === null) return
    if (this.#last === null) (this.#told ??= new Queue()).push(taken)
    else this.#last.taken = both(this.#last.taken, taken)
  }

  /** Moves `size` bytes to `out`. Who is waiting for them to be taken hears of it from `tellTaken`. */
  dequeue(size: number, out: FrameWriter): void {
    const pieces = this.#pieces!
    this.#queued -= size
    for (let left = size; left > 0;) {
      const { bytes, taken } = pieces.first!
      const end = Math.min(bytes.length, this.#offset + left)
      out.bytes(bytes, this.#offset, end)
      left -= end - this.#offset
      this.#offset = end
      if (end < bytes.length) return
      pieces.shift()
      this.#offset = 0
      if (taken !== null) (this.#told ??= new Queue()).push(taken)
    }
    if (pieces.length === 0) this.#last = null
  }

  /** Not before a frame is whole: whoever is told may write again, and is then told from here. */
  tellTaken(): void {
    if (this.#told === null || this.#telling) return
    this.#telling = true
    for (let taken = this.#told.shift(); taken !== null; taken = this.#told.shift()) taken()
    this.#telling = false
  }

  ended(): void {
    this.over = true
    this.#owner.callEnded(this)
    this.#tellOver()
  }

  /** The client no longer waits: whoever works on the call is told. */
  gone(): void {
    if (this.over) return
    this.over = true
    this.#pieces = null
    this.#last = null
    this.#held = null
    this.sink?.gone()
    this.#tellOver()
  }
}

const both = (first: (() => void) | null, second: () => void): (() => void) =>
  first === null
    ? second
    : () => {
        first()
        second()
      }
