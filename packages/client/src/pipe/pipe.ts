import {
  Metadata,
  status as Status,
  type ClientDuplexStream,
  type ServiceError,
  type StatusObject,
} from '@grpc/grpc-js'
import { IdMap, type SessionTag } from '@kvorum/model'
import { codec, OUTCOME_HEADER, pb } from '@kvorum/protocol'
import { TIMER_MAX_MS } from '../clock.js'
import type { GrpcCalls } from '../endpoint.js'
import { notConnected } from '../error.js'
import { metadataOf, NO_HEADERS, tokenIn, withSession, type Headers } from '../headers.js'
import { isFromProxy, STREAM_BYTES_MAX } from '../proxies.js'
import { Deadlines } from './deadlines.js'
import { Greeting } from './greeting.js'
import { Inbox } from './inbox.js'
import { Outbox } from './outbox.js'

const PATH = '/kvorum.v1.Pipe/Open'
const RESPONSE = codec('kvorum.v1.PipeResponse')
const same = (bytes: Buffer): Buffer => bytes

/** Hears what came of one call, once. */
export type Answered = (error: Error | null, response: Uint8Array | null) => void

export interface Outgoing {
  readonly message: Uint8Array
  readonly headers: Headers
  readonly session: SessionTag | null
  readonly timeoutMs: number
}

/** Not a literal, for the reason given in pendingCalls.ts. */
class Waiting {
  readonly answered: Answered
  readonly timeoutMs: number
  readonly deadline: number
  /** Of an answer that comes in parts. */
  parts: Uint8Array[] | null = null

  constructor(answered: Answered, timeoutMs: number) {
    this.answered = answered
    this.timeoutMs = timeoutMs
    this.deadline = performance.now() + timeoutMs
  }
}

/** A program that has made no call for so long may want to end, which an open stream would keep it from. */
export const IDLE_MS = 50

/**
 * One stream to one server, with many calls under way:
 *
 *   call -> outbox -> one message for each turn of the event loop -> server -> answers, as they are ready -> inbox
 */
export class Pipe {
  readonly greeting = new Greeting()
  readonly #stream: ClientDuplexStream<Buffer, Buffer>
  readonly #outbox: Outbox
  readonly #inbox = new Inbox(answer => this.#answer(answer))
  readonly #token: string
  readonly #waiting = new IdMap<Waiting>()
  readonly #deadlines = new Deadlines(now => this.#expire(now))
  #last = 0
  /** 0: the server has not said that it takes any. */
  #callsMax = 0
  #methodMax: number = pb.PipedMethod.TXN
  /** False: the server knows a session only as metadata. */
  #readsSessionFields = false
  #closing = false
  #isRetired = false
  #bytesMax = Infinity
  /** Calls so far, when it was last looked whether there are any. */
  #seen = 0

  /** `ended` is told how, once; `taken` whether the server has taken any calls before. */
  constructor(client: GrpcCalls, headers: Headers, ended: (status: StatusObject, taken: boolean) => void) {
    this.#token = tokenIn(headers)
    const ofAll = metadataOf(this.#token === '' ? NO_HEADERS : { token: this.#token })
    this.#stream = client.makeBidiStreamRequest<Buffer, Buffer>(PATH, same, same, ofAll)
    this.#outbox = new Outbox((message, sent) => this.#stream.write(message, sent))
    this.#stream.on('metadata', (response: Metadata) => {
      if (isFromProxy(response)) this.#bytesMax = STREAM_BYTES_MAX
    })
    this.#stream.on('data', (message: Buffer) => this.#read(message))
    // The status says the same.
    this.#stream.on('error', () => undefined)
    this.#stream.on('status', (status: StatusObject) => {
      this.#closing = true
      this.#deadlines.close()
      this.#inbox.deliverAll()
      this.#lose(status)
      this.greeting.end()
      ended(status, this.#callsMax > 0)
    })
  }

  /** Whether another call can go this way. */
  get hasRoom(): boolean {
    return !this.#closing && this.#waiting.size < this.#callsMax && this.#outbox.hasRoom
  }

  /** Whether the client has ended it because it was idle or has sent enough. Another can be opened at once. */
  get isRetired(): boolean {
    return this.#isRetired
  }

  /** The last method that the server takes. */
  get methodMax(): number {
    return this.#methodMax
  }

  /** What is returned gives the call up, which answers it. */
  call(method: number, { message, headers, session, timeoutMs }: Outgoing, answered: Answered): () => void {
    const number = (this.#last = (this.#last + 1) % 2 ** 31)
    const waiting = new Waiting(answered, timeoutMs)
    this.#waiting.set(number, waiting)
    this.#deadlines.add(waiting.deadline)
    const tag = this.#readsSessionFields ? session : null
    this.#outbox.add({
      number,
      method,
      request: message,
      timeout_ms: timeoutMs > TIMER_MAX_MS ? 0 : Math.ceil(timeoutMs),
      metadata: this.#fieldsOf(tag === null ? withSession(headers, session) : headers),
      session: tag?.session ?? 0n,
      sequence: tag?.sequence ?? 0,
      acknowledged_below: tag?.acknowledgedBelow ?? 0,
    })
    if (this.#outbox.totalBytes >= this.#bytesMax) this.#retire()
    return () => this.#giveUp(number, Status.CANCELLED, 'Cancelled on client')
  }

  #fieldsOf(headers: Headers): readonly pb.PipedField[] {
    const token = tokenIn(headers)
    const fields = token === this.#token ? [] : [{ name: 'token', value: token }]
    for (const name in headers) if (name !== 'token') fields.push({ name, value: headers[name]! })
    return fields
  }

  cancel(): void {
    this.#stream.cancel()
  }

  #take(number: number): Waiting | null {
    const waiting = this.#waiting.get(number)
    if (waiting === undefined) return null
    this.#waiting.delete(number)
    return waiting
  }

  #giveUp(number: number, code: number, details: string): void {
    const waiting = this.#take(number)
    if (waiting === null) return
    // A write after the end would destroy the stream, and with it the answers that are still to come.
    if (!this.#closing) this.#outbox.cancel(number)
    waiting.answered(serviceError(code, details), null)
  }

  /** Returns the earliest deadline of the calls that still have time. */
  #expire(now: number): number {
    let earliest = Infinity
    for (const [number, { deadline, timeoutMs }] of this.#waiting.entries()) {
      if (deadline > now) earliest = Math.min(earliest, deadline)
      else
        this.#giveUp(
          number,
          Status.DEADLINE_EXCEEDED,
          `Deadline exceeded after ${(timeoutMs / 1000).toFixed(3)}s`,
        )
    }
    return earliest
  }

  // --- what comes

  #read(message: Buffer): void {
    let response: pb.PipeResponse
    try {
      response = RESPONSE.decode(message)
    } catch {
      return this.cancel()
    }
    this.#receive(response)
  }

  #receive({ answers, calls_max, closing, method_max, reads_session_fields }: pb.PipeResponse): void {
    if (reads_session_fields) this.#readsSessionFields = true
    if (method_max > 0) this.#methodMax = method_max
    if (calls_max > 0) this.#open(calls_max)
    this.#inbox.add(answers)
    if (closing) this.#end()
  }

  #open(callsMax: number): void {
    this.#callsMax = callsMax
    this.greeting.end()
    const look = (): void => {
      if (this.#closing) return
      if (this.#waiting.size === 0 && this.#seen === this.#last) return this.#retire()
      this.#seen = this.#last
      setTimeout(look, IDLE_MS).unref()
    }
    setTimeout(look, IDLE_MS).unref()
  }

  #retire(): void {
    this.#isRetired = true
    this.#end()
  }

  /** No more calls; the server ends the stream when it has answered those that there are. */
  #end(): void {
    if (this.#closing) return
    this.#closing = true
    this.#outbox.flush()
    this.#stream.end()
  }

  #answer({ number, response, more, code, details, outcome }: pb.PipedAnswer): void {
    if (more) {
      const waiting = this.#waiting.get(number)
      if (waiting !== undefined) (waiting.parts ??= []).push(response)
      return
    }
    const waiting = this.#take(number)
    if (waiting === null) return
    if (code !== Status.OK) waiting.answered(serviceError(code, details, outcome), null)
    else
      waiting.answered(null, waiting.parts === null ? response : Buffer.concat([...waiting.parts, response]))
  }

  /** What has been sent may have been carried out, whatever ended the stream. */
  #lose({ code, details }: StatusObject): void {
    const unsent = this.#outbox.close()
    for (const [number] of this.#waiting.entries()) {
      const error = unsent.has(number)
        ? notConnected(`the stream had ended: ${details}`)
        : serviceError(
            code === Status.INTERNAL ? code : Status.UNAVAILABLE,
            `the stream was lost: ${details}`,
          )
      this.#take(number)?.answered(error, null)
    }
  }
}

/** As the library makes them of calls that go by themselves. */
export function serviceError(code: number, details: string, outcome = ''): ServiceError {
  const metadata = new Metadata()
  if (outcome !== '') metadata.set(OUTCOME_HEADER, outcome)
  return Object.assign(new Error(`${code} ${Status[code]}: ${details}`), { code, details, metadata })
}
