import { IdMap } from '@kvorum/model'
import { Allowance } from './allowance.js'
import type { Status } from './answerHeads.js'
import { Call, type CallOwner, type CallSink } from './call.js'
import type { ClientSocket } from './clientSocket.js'
import {
  CODE,
  ConnectionError,
  FLAG,
  FRAME,
  PREFACE,
  SETTING,
  STREAM_ID_MAX,
  WINDOW_DEFAULT,
  WINDOW_MAX,
} from './frames.js'
import { FrameReader, type FrameSink } from './frameReader.js'
import { HeaderBlock, HeadReader, type Head } from './head.js'
import { HttpCall } from './httpCall.js'
import type { ConnectionLimits } from './limits.js'
import { MessageReader } from './messageReader.js'
import { Sending } from './sending.js'
import { STATUS } from './status.js'

/** Who answers calls. */
export interface Service {
  /** Asked first, before anything is kept of the call: a status refuses it, at a fraction of the cost. */
  refuseAtOnce?(head: Head): Status | null
  /** Whom to give what the client sends; a status: the call is refused. */
  open(call: Call): CallSink | Status
  /** The same for HTTP that is not gRPC; absent: it is refused. */
  openHttp?(call: HttpCall): CallSink
}

/** What a client may send before it hears more: for one call once it has used half of its first window, and for all. */
const CALL_WINDOW = 512 * 1024
const CONNECTION_WINDOW = 4 * 1024 * 1024
/** A client that was told why its connection ends has so long to read it. */
const FAREWELL_MS = 1000
/**
 * After so many calls the rest of the process has its turn. A socket can bring thousands in one round of the event loop, and
 * while they are read, none of those before them gets any nearer to its answer.
 */
const CALLS_IN_A_ROW = 128

/** Clients count in odd numbers. */
const orderOf = (id: number): number => id >> 1

/** One client's connection: HTTP/2 without TLS of its own, and gRPC in it. */
export class Connection implements CallOwner, FrameSink {
  readonly socket: ClientSocket
  readonly sending: Sending
  readonly openedAt: number
  /** When the client was last heard, on the process' clock. */
  heardAt: number
  /** When it was asked whether it is there; 0: it need not answer anything. */
  askedAt = 0
  readonly #service: Service
  readonly #limits: ConnectionLimits
  readonly #frames = new FrameReader(this)
  readonly #heads: HeadReader
  /** By `orderOf` their ids. */
  readonly #calls = new IdMap<Call>()
  readonly #resets: Allowance
  #state: 'preface' | 'settings' | 'open' | 'closed' = 'preface'
  /** Bytes of the preface that have come. */
  #greeted = 0
  #block: HeaderBlock | null = null
  #lastCall = 0
  #callsInARow = 0
  /** The client was told to go, and has not said that it knows. */
  #drainAsked = false
  /** Calls after this one are not taken; see `drain`. */
  #lastTaken = STREAM_ID_MAX
  #uncredited = 0
  #held = 0
  #emptyFrames = 0
  /** Calls that this side has reset. The client's last frame of each may be on its way, and may be empty. */
  #endsOwed = 0
  #earliestDeadline = Infinity
  /** Runs when the client has not much longer to read what it was told. */
  #farewell: NodeJS.Timeout | undefined
  readonly #clock: () => number
  #now: number

  constructor(socket: ClientSocket, service: Service, limits: ConnectionLimits, clock: () => number) {
    this.socket = socket
    this.#service = service
    this.#limits = limits
    this.#clock = clock
    this.#now = this.heardAt = this.openedAt = clock()
    this.#heads = new HeadReader(limits.headBytesMax)
    this.#resets = new Allowance(limits.resetsMax, limits.resetsPerSecond)
    this.sending = new Sending(socket, limits.queuedBytesMax)
    const { out } = this.sending
    out.settings([
      [SETTING.maxConcurrentStreams, limits.callsMax],
      [SETTING.maxHeaderListSize, limits.headBytesMax],
    ])
    out.windowUpdate(0, CONNECTION_WINDOW - WINDOW_DEFAULT)
    this.sending.schedule()
    socket.on('error', () => {})
    socket.on('close', () => {
      clearTimeout(this.#farewell)
      this.#lost()
    })
  }

  get calls(): number {
    return this.#calls.size
  }

  /** The client has said all that it must before its first call. */
  get hasGreeted(): boolean {
    return this.#state === 'open' || this.#state === 'closed'
  }

  /** Ends what the client no longer waits for. */
  expire(now: number): void {
    this.#now = now
    if (now < this.#earliestDeadline) return
    this.#earliestDeadline = Infinity
    for (const [, call] of this.#calls.entries()) {
      if (call.deadline > now) this.#earliestDeadline = Math.min(this.#earliestDeadline, call.deadline)
      else call.fail({ code: STATUS.deadlineExceeded, details: 'deadline exceeded' })
    }
  }

  /** Asks the client to answer, whatever it is doing. */
  ping(now: number): void {
    this.askedAt = now
    this.sending.out.ping(0)
    this.sending.schedule()
  }

  /**
   * Tells the client to make no more calls here. Those that are on their way already are taken; when the client has
   * answered, it has heard of it, and no more are. The connection ends with its last call.
   */
  drain(): void {
    if (this.#state === 'closed') return
    const { out } = this.sending
    out.goAway(STREAM_ID_MAX, CODE.noError, '')
    out.ping(DRAIN_MARK)
    this.#drainAsked = true
    this.sending.schedule()
  }

  /** The client knows that it should go. */
  #drained(): void {
    this.#drainAsked = false
    this.#lastTaken = this.#lastCall
    this.sending.out.goAway(this.#lastTaken, CODE.noError, '')
    this.sending.schedule()
    if (this.#calls.size === 0) this.#end(CODE.noError, '')
  }

  /** Ends the connection and everything on it; the client is told why, and has not long to read it. */
  close(code: number = CODE.noError, reason = ''): void {
    this.#end(code, reason)
    this.#farewell ??= setTimeout(() => this.socket.destroy(), FAREWELL_MS).unref()
  }

  /** The client may go on reading what it was sent. */
  #end(code: number, reason: string): void {
    if (this.#state === 'closed') return
    this.sending.out.goAway(Math.min(this.#lastCall, this.#lastTaken), code, reason)
    this.sending.flush()
    this.#lost()
    this.socket.end()
  }

  #lost(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    const calls = this.#calls.entries()
    this.#calls.clear()
    for (const [, call] of calls) call.gone()
  }

  // --- CallOwner

  callEnded(call: Call): void {
    this.#forget(call)
    // The client may still be sending: it can stop.
    if (!call.remoteOver) this.#resetCall(call.id, CODE.noError)
  }

  credit(call: Call): void {
    if (!this.#countHeld(call) || call.uncredited < call.window / 2) return
    if (call.remoteOver || call.over) return
    if (!call.wasAnnounced && call.reader.announced > WINDOW_DEFAULT) this.#announce(call)
    if (call.paused) return
    this.sending.out.windowUpdate(call.id, call.uncredited + CALL_WINDOW - call.window)
    call.window = CALL_WINDOW
    call.uncredited = 0
    this.sending.schedule()
  }

  #announce(call: Call): void {
    call.wasAnnounced = true
    call.sink?.announced?.(call.reader.announced)
    // Those that wait must leave room for those that go on.
    if (call.paused && this.#held > this.#limits.heldBytesMax * WAITING_SHARE) call.fail(TOO_MUCH_HELD)
  }

  /** False: it was too much, and the call is over. */
  #countHeld(call: Call): boolean {
    const { held } = call
    const more = held - call.countedHeld
    this.#held += more
    call.countedHeld = held
    if (more <= 0 || this.#held <= this.#limits.heldBytesMax) return true
    call.fail(TOO_MUCH_HELD)
    return false
  }

  #forget(call: Call): void {
    if (!this.#calls.delete(orderOf(call.id))) return
    this.#held -= call.countedHeld
    this.sending.forget(call)
    if (this.#calls.size === 0 && this.#lastTaken < STREAM_ID_MAX)
      setImmediate(() => this.#end(CODE.noError, ''))
  }

  /** Ends a call in which the client has broken a rule. */
  #abort(call: Call, code: number): void {
    call.gone()
    this.#forget(call)
    this.#resetFor(call.id, code)
  }

  /** A client that makes this side give up its calls is as costly as one that gives them up itself. */
  #resetFor(id: number, code: number): void {
    this.#countReset()
    this.#resetCall(id, code)
  }

  #countReset(): void {
    if (!this.#resets.spend(this.#now))
      throw new ConnectionError(CODE.enhanceYourCalm, 'too many streams were opened and reset')
  }

  // --- what comes

  receive(chunk: Buffer): void {
    if (this.#state === 'closed') return
    this.#now = this.heardAt = this.#clock()
    this.askedAt = 0
    try {
      const at = this.#state === 'preface' ? this.#readPreface(chunk) : 0
      if (at < chunk.length) this.#frames.push(at === 0 ? chunk : chunk.subarray(at))
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.close(error.code, error.message)
    }
    // Messages are bounded by themselves; the rest are answers to frames that cost the client nothing.
    if (this.sending.unread > this.#limits.unreadBytesMax)
      this.close(CODE.enhanceYourCalm, 'too many unread responses')
    else if (this.#callsInARow >= CALLS_IN_A_ROW) this.#giveWay()
  }

  #giveWay(): void {
    this.#callsInARow = 0
    this.socket.pause()
    setImmediate(() => this.socket.resume())
  }

  #readPreface(chunk: Buffer): number {
    const length = Math.min(chunk.length, PREFACE.length - this.#greeted)
    if (PREFACE.compare(chunk, 0, length, this.#greeted, this.#greeted + length) !== 0)
      throw new ConnectionError(CODE.protocolError, 'this port only accepts HTTP/2 and HTTP/1.1')
    this.#greeted += length
    if (this.#greeted === PREFACE.length) this.#state = 'settings'
    return length
  }

  frame(type: number, flags: number, stream: number, bytes: Buffer, start: number, end: number): void {
    if (this.#state === 'closed') return
    if (this.#block !== null && type !== FRAME.continuation) throw broken('expected a CONTINUATION frame')
    if (this.#state === 'settings') {
      if (type !== FRAME.settings || (flags & FLAG.ack) !== 0)
        throw broken('the first frame was not SETTINGS')
      this.#state = 'open'
    }
    switch (type) {
      case FRAME.data:
        return this.#data(flags, stream, bytes, start, end)
      case FRAME.headers:
        return this.#headers(flags, stream, bytes, start, end)
      case FRAME.continuation:
        return this.#continuation(flags, stream, bytes, start, end)
      case FRAME.resetStream:
        return this.#reset(stream, end - start)
      case FRAME.settings:
        return this.#settings(flags, stream, bytes, start, end)
      case FRAME.ping:
        return this.#pinged(flags, stream, bytes, start, end)
      case FRAME.windowUpdate:
        return this.#windowUpdate(stream, bytes, start, end)
      case FRAME.pushPromise:
        throw broken('a client cannot push')
      case FRAME.priority:
        if (stream === 0) throw broken('PRIORITY frame on stream 0')
        if (end - start !== 5) throw sizeError('PRIORITY')
        return this.#countEmpty()
      case FRAME.goAway:
        if (stream !== 0) throw broken('GOAWAY frame on a stream other than 0')
        if (end - start < 8) throw sizeError('GOAWAY')
        // The client makes no more calls. It closes the connection when it has the answers to those that it has made.
        return this.#countEmpty()
      default:
        return this.#countEmpty()
    }
  }

  #countEmpty(): void {
    if (++this.#emptyFrames > this.#limits.emptyFramesMax)
      throw new ConnectionError(CODE.enhanceYourCalm, 'too many empty frames')
  }

  #countLateEnd(): void {
    if (this.#endsOwed > 0) this.#endsOwed--
    else this.#countEmpty()
  }

  #data(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    const call = this.#callOf(id)
    this.#creditAll(end - start)
    const padded = (flags & FLAG.padded) !== 0
    const from = padded ? start + 1 : start
    const to = padded ? end - unpadded(bytes, start, end) : end
    const isEnd = (flags & FLAG.endStream) !== 0
    if (from < to) this.#emptyFrames = 0
    else if (!isEnd) this.#countEmpty()
    else if (call === undefined) this.#countLateEnd()
    // What was on its way when the call ended.
    if (call === undefined) return
    if (call.remoteOver) return this.#abort(call, CODE.streamClosed)
    call.uncredited += end - start
    if (call.uncredited > call.window) return this.#abort(call, CODE.flowControlError)
    call.remoteOver = isEnd
    const problem = call.reader.push(bytes, from, to, call)
    if (call.over) return
    if (problem !== null) call.fail(problem)
    else if (isEnd) this.#halfClosed(call)
    else this.credit(call)
  }

  /** Whoever works on a call takes it at his own speed, and does not keep the others from being heard. */
  #creditAll(bytes: number): void {
    this.#uncredited += bytes
    if (this.#uncredited <= CONNECTION_WINDOW / 2) return
    this.sending.out.windowUpdate(0, this.#uncredited)
    this.sending.schedule()
    this.#uncredited = 0
  }

  #halfClosed(call: Call): void {
    call.remoteOver = true
    if (call.reader.held > 0)
      return call.fail({ code: STATUS.internal, details: 'the last message is truncated' })
    call.kept = 0
    if (this.#countHeld(call)) call.receivedEnd()
  }

  /** Undefined: it is over. */
  #callOf(id: number): Call | undefined {
    const call = id % 2 === 0 ? undefined : this.#calls.get(orderOf(id))
    if (call === undefined && (id > this.#lastCall || id % 2 === 0))
      throw broken(`frame on idle stream ${id}`)
    return call
  }

  #headers(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    if (id % 2 === 0) throw broken(`HEADERS on stream ${id}, which a client cannot open`)
    let from = start
    let to = end
    if ((flags & FLAG.padded) !== 0) {
      to -= unpadded(bytes, start, end)
      from++
    }
    if ((flags & FLAG.priority) !== 0) from += 5
    if (from > to) throw broken('HEADERS frame is too short')
    const endStream = (flags & FLAG.endStream) !== 0
    if ((flags & FLAG.endHeaders) !== 0) return this.#begin(id, endStream, this.#heads.read(bytes, from, to))
    this.#block = new HeaderBlock(id, endStream)
    this.#addToBlock(this.#block, bytes.subarray(from, to))
  }

  #continuation(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    const block = this.#block
    if (block === null || block.stream !== id) throw broken('unexpected CONTINUATION frame')
    this.#addToBlock(block, bytes.subarray(start, end))
    if ((flags & FLAG.endHeaders) === 0) return
    this.#block = null
    const whole = block.whole()
    this.#begin(id, block.endStream, this.#heads.read(whole, 0, whole.length))
  }

  #addToBlock(block: HeaderBlock, part: Uint8Array): void {
    if (!block.add(part)) throw new ConnectionError(CODE.enhanceYourCalm, 'header block is too large')
  }

  #begin(id: number, endStream: boolean, head: Head | null): void {
    if (id <= this.#lastCall) return this.#trailers(id, endStream)
    this.#lastCall = id
    this.#callsInARow++
    this.#emptyFrames = 0
    // Clients may send one that is not taken again, here or elsewhere.
    const isTaken = id <= this.#lastTaken && this.#calls.size < this.#limits.callsMax
    if (!isTaken) this.#resetCall(id, CODE.refusedStream)
    else if (head === null || head.refusal !== null) this.#beginOther(id, endStream, head)
    else this.#beginGrpc(id, endStream, head)
  }

  #beginGrpc(id: number, endStream: boolean, head: Head): void {
    const refusal = this.#service.refuseAtOnce?.(head) ?? null
    if (refusal === null) {
      const reader = new MessageReader(this.#limits.messageBytesMax, head.encoding)
      return this.#open(new Call(this, id, head, this.#now + head.timeoutMs, reader), endStream)
    }
    this.sending.heads.refusal(id, false, refusal)
    this.#endedAtHead(id, endStream)
  }

  /** The client may still be sending: it can stop. */
  #endedAtHead(id: number, endStream: boolean): void {
    if (!endStream) this.#resetCall(id, CODE.noError)
    this.sending.schedule()
  }

  #resetCall(id: number, code: number): void {
    this.#endsOwed++
    this.sending.out.reset(id, code)
    this.sending.schedule()
  }

  /** One that is no gRPC. */
  #beginOther(id: number, endStream: boolean, head: Head | null): void {
    if (head?.refusal === 'malformed') return this.#resetFor(id, CODE.protocolError)
    if (head !== null && this.#service.openHttp !== undefined)
      return this.#openHttp(new HttpCall(this, id, head), endStream)
    this.sending.heads.httpRefusal(id, head?.refusal ?? '431')
    this.#endedAtHead(id, endStream)
  }

  #open(call: Call, endStream: boolean): void {
    this.#calls.set(orderOf(call.id), call)
    call.remoteOver = endStream
    if (!this.#countHeld(call)) return
    if (call.deadline < this.#earliestDeadline) this.#earliestDeadline = call.deadline
    const sink = Number.isNaN(call.deadline) ? NO_TIMEOUT : this.#service.open(call)
    if ('code' in sink) return call.refuse(sink)
    call.sink = sink
    if (endStream && !call.over) this.#halfClosed(call)
  }

  #openHttp(call: HttpCall, endStream: boolean): void {
    this.#calls.set(orderOf(call.id), call)
    call.remoteOver = endStream
    if (!this.#countHeld(call)) return
    call.sink = this.#service.openHttp!(call)
    if (endStream && !call.over) this.#halfClosed(call)
  }

  /** A client may end its side with fields; none of them mean anything here. */
  #trailers(id: number, endStream: boolean): void {
    const call = this.#calls.get(orderOf(id))
    if (!endStream) throw broken(`HEADERS of call ${id} twice`)
    // What was on its way when the call ended.
    if (call === undefined) return
    if (call.remoteOver) return this.#abort(call, CODE.streamClosed)
    this.#halfClosed(call)
  }

  #reset(id: number, length: number): void {
    if (length !== 4) throw sizeError('RST_STREAM')
    const call = this.#callOf(id)
    // Some clients say it of a call that this side has ended, too.
    if (call === undefined) return
    call.remoteOver = true
    call.gone()
    this.#forget(call)
    this.#countReset()
  }

  #settings(flags: number, stream: number, bytes: Buffer, start: number, end: number): void {
    if (stream !== 0) throw broken('SETTINGS frame on a stream other than 0')
    if ((flags & FLAG.ack) !== 0) {
      if (end !== start) throw sizeError('SETTINGS')
      return this.#countEmpty()
    }
    if ((end - start) % 6 !== 0) throw sizeError('SETTINGS')
    for (let at = start; at < end; at += 6) this.#set(bytes.readUInt16BE(at), bytes.readUInt32BE(at + 2))
    this.sending.out.head(0, FRAME.settings, FLAG.ack, 0)
    this.sending.schedule()
  }

  #set(id: number, value: number): void {
    if (id === SETTING.headerTableSize) this.sending.heads.limitTable(value)
    if (id === SETTING.enablePush && value > 1) throw broken('SETTINGS_ENABLE_PUSH must be 0 or 1')
    if (id === SETTING.maxFrameSize && (value < 16_384 || value > 16_777_215))
      throw broken('SETTINGS_MAX_FRAME_SIZE is out of range')
    if (id !== SETTING.initialWindowSize) return
    if (value > WINDOW_MAX)
      throw new ConnectionError(CODE.flowControlError, 'flow control window is too large')
    this.sending.callWindowSet(value)
  }

  #pinged(flags: number, stream: number, bytes: Buffer, start: number, end: number): void {
    if (stream !== 0) throw broken('PING frame on a stream other than 0')
    if (end - start !== 8) throw sizeError('PING')
    if ((flags & FLAG.ack) === 0) {
      const { out } = this.sending
      out.head(8, FRAME.ping, FLAG.ack, 0)
      out.bytes(bytes, start, end)
      return this.sending.schedule()
    }
    if (this.#drainAsked && bytes.readUInt32BE(start + 4) === DRAIN_MARK) this.#drained()
  }

  #windowUpdate(id: number, bytes: Buffer, start: number, end: number): void {
    if (end - start !== 4) throw sizeError('WINDOW_UPDATE')
    const increment = bytes.readUInt32BE(start) & 0x7fff_ffff
    const call = id === 0 ? null : this.#callOf(id)
    if (increment === 0) throw broken('WINDOW_UPDATE with an increment of 0')
    if (call === undefined) return
    if (call !== null && this.sending.windowOf(call) + increment > WINDOW_MAX)
      return this.#abort(call, CODE.flowControlError)
    this.sending.windowOpened(call, increment)
  }
}

/** Marks the ping that tells when the client has heard that the server is going. */
const DRAIN_MARK = 0x6b76_6f72

const WAITING_SHARE = 2 / 3
const TOO_MUCH_HELD: Status = {
  code: STATUS.resourceExhausted,
  details: 'too many large requests on one connection',
}

const NO_TIMEOUT: Status = { code: STATUS.internal, details: 'grpc-timeout must be a number and a unit' }

/** How many bytes at the end of a payload are padding. */
function unpadded(bytes: Buffer, start: number, end: number): number {
  const padding = start < end ? bytes[start]! : Infinity
  if (padding >= end - start) throw broken('padding is longer than the frame')
  return padding
}

const broken = (what: string): ConnectionError => new ConnectionError(CODE.protocolError, what)
const sizeError = (frame: string): ConnectionError =>
  new ConnectionError(CODE.frameSizeError, `${frame} of a wrong length`)
