import { AnswerHeads, type Status } from './answerHeads.js'
import type { Call, Ending } from './call.js'
import type { ClientSocket } from './clientSocket.js'
import { CODE, ConnectionError, FLAG, FRAME, FRAME_BYTES_MAX, WINDOW_DEFAULT, WINDOW_MAX } from './frames.js'
import { FrameWriter, giveBack } from './frameWriter.js'
import { PREFIX_BYTES } from './messageReader.js'
import { STATUS } from './status.js'

/** What waits in the process for a client that does not read; no more messages are given to its socket meanwhile. */
const UNREAD_BYTES_MAX = 1024 * 1024
/** What one call may send before it is the next one's turn. */
const SHARE_BYTES = 4 * FRAME_BYTES_MAX

const UNREAD: Status = {
  code: STATUS.resourceExhausted,
  details: 'the client is not reading its responses',
}

/**
 * What leaves on one connection. Answers are written where they fit into the client's windows; what does not fit waits in
 * its call until the client has made room.
 */
export class Sending {
  readonly out = new FrameWriter()
  readonly heads = new AnswerHeads(this.out)
  readonly #socket: ClientSocket
  readonly #queuedBytesMax: number
  /** Calls with something to send that had no room. */
  readonly #waiting = new Set<Call>()
  /** Bytes that wait in all calls. */
  #queued = 0
  #window = WINDOW_DEFAULT
  /** What the client's settings give to each call, also to those under way. */
  #callWindow = WINDOW_DEFAULT
  #scheduled = false
  #resuming = false

  constructor(socket: ClientSocket, queuedBytesMax: number) {
    this.#socket = socket
    this.#queuedBytesMax = queuedBytesMax
    socket.on('drain', () => this.#resume())
  }

  /** Bytes that the client takes for a call; less than 0 where it has changed its mind. */
  windowOf(call: Call): number {
    return this.#callWindow + call.windowChange
  }

  get unread(): number {
    return this.out.length + this.#socket.writableLength
  }

  /** Everything written in this round of the event loop leaves together. */
  schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    process.nextTick(this.flush)
  }

  readonly flush = (): void => {
    this.#scheduled = false
    if (this.out.length === 0) return
    const sent = this.out.take()
    if (this.#socket.writable) this.#socket.write(sent.bytes, () => giveBack(sent))
    if (this.#waiting.size > 0) this.#resumeSoon()
  }

  /** The answer to a call that has sent nothing yet. */
  answer(call: Call, message: Uint8Array): void {
    const length = PREFIX_BYTES + message.length
    const fits = length <= FRAME_BYTES_MAX && length <= this.windowOf(call) && length <= this.#window
    if (fits && this.unread < UNREAD_BYTES_MAX) {
      const { out, heads } = this
      heads.head(call.id)
      out.head(length, FRAME.data, 0, call.id)
      out.u8(0)
      out.u32(message.length)
      out.bytes(message)
      heads.done(call.id)
      this.#window -= length
      this.schedule()
      call.ended()
      return
    }
    call.queue([prefixOf(message.length), message], null)
    call.ending = 'done'
    this.pump(call)
  }

  /** Sends as much of what the call has queued as there is room for. */
  pump(call: Call): void {
    const { out, heads } = this
    if (!call.hasHead && call.hasQueued) {
      call.hasHead = true
      heads.head(call.id, call.headFields)
    }
    for (let left = SHARE_BYTES; call.hasQueued && left > 0;) {
      const size = Math.min(call.queuedBytes, this.windowOf(call), this.#window, FRAME_BYTES_MAX, left)
      if (size <= 0 || this.unread >= UNREAD_BYTES_MAX) break
      out.head(size, FRAME.data, 0, call.id)
      call.dequeue(size, out)
      call.windowChange -= size
      this.#window -= size
      left -= size
    }
    this.schedule()
    if (!call.hasQueued) {
      this.#waiting.delete(call)
      this.#count(call)
      if (call.ending !== null) this.#end(call, call.ending)
    } else {
      this.#waiting.add(call)
      if (!this.#count(call)) call.fail(UNREAD)
    }
    call.tellTaken()
  }

  /** False: there is more than may wait, and the call has just added a good deal to it. */
  #count(call: Call): boolean {
    const more = call.queuedBytes - call.countedQueued
    this.#queued += more
    call.countedQueued = call.queuedBytes
    return more <= 0 || this.#queued <= this.#queuedBytesMax || call.queuedBytes <= FRAME_BYTES_MAX
  }

  #end(call: Call, ending: Ending): void {
    if (ending === 'done') {
      if (!call.hasHead) this.heads.head(call.id)
      this.heads.done(call.id)
    } else if (ending === 'bare') this.out.head(0, FRAME.data, FLAG.endStream, call.id)
    else this.heads.refusal(call.id, call.hasHead, ending)
    call.ended()
  }

  forget(call: Call): void {
    this.#queued -= call.countedQueued
    call.countedQueued = 0
    this.#waiting.delete(call)
  }

  windowOpened(call: Call | null, bytes: number): void {
    if (call === null) {
      this.#window += bytes
      if (this.#window > WINDOW_MAX)
        throw new ConnectionError(CODE.flowControlError, 'flow control window is too large')
    } else call.windowChange += bytes
    if (this.#waiting.size > 0) this.#resumeSoon()
  }

  /** A frame can change it thousands of times, so that no call may be touched here. */
  callWindowSet(bytes: number): void {
    this.#callWindow = bytes
    if (this.#waiting.size > 0) this.#resumeSoon()
  }

  /** In a later round, so that a client with much to read does not keep others waiting. */
  #resumeSoon(): void {
    if (this.#resuming) return
    this.#resuming = true
    setImmediate(() => {
      this.#resuming = false
      this.#resume()
    })
  }

  #resume(): void {
    if (this.#socket.writableNeedDrain || this.#socket.destroyed) return
    for (const call of [...this.#waiting]) {
      if (this.#window <= 0 || this.unread >= UNREAD_BYTES_MAX) break
      if (this.windowOf(call) <= 0) continue
      // Behind the others the next time.
      this.#waiting.delete(call)
      this.pump(call)
    }
  }
}

export function prefixOf(length: number): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES)
  prefix.writeUInt32BE(length, 1)
  return prefix
}
