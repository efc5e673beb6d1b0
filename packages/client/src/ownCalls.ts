import { Duplex } from 'node:stream'
import type { Metadata, ServiceError } from '@grpc/grpc-js'
import type { CallFields, CallStatus, InProcessCalls, StreamCall } from '@kvorum/protocol'
import { TIMER_MAX_MS, type Clock } from './clock.js'
import type { GrpcCalls } from './endpoint.js'

type Encode = (message: unknown) => Buffer
type Decode = (bytes: Uint8Array) => unknown

/** A server in this process; null while it does not run. */
export type OwnServer = () => InProcessCalls | null

/** The calls of a client, made to a server in this process. Their deadlines are times of the client's clock. */
export const ownCalls = (current: OwnServer, clock: Clock): GrpcCalls => {
  const calls = {
    makeUnaryRequest: (
      path: string,
      encode: Encode,
      decode: Decode,
      message: unknown,
      metadata: Metadata,
      options: { readonly deadline: number },
      callback: (error: ServiceError | null, response?: unknown) => void,
    ) => {
      const calls = current()
      let over = false
      const end = (error: ServiceError | null, response?: unknown): void => {
        if (over) return
        over = true
        stopWaiting()
        callback(error, response)
      }
      const giveUp = (reason: CallStatus): void => {
        if (over) return
        stop()
        end(errorOf(reason))
      }
      const stopWaiting = clock.timer(Math.min(options.deadline - clock.now(), TIMER_MAX_MS), () =>
        giveUp(LATE),
      )
      const stop =
        calls === null
          ? soon(() => end(errorOf(NOBODY)))
          : calls.unary(path, encode(message), fieldsOf(metadata), result =>
              result instanceof Uint8Array ? end(null, decode(result)) : end(errorOf(result)),
            )
      return { cancel: () => giveUp(CANCELLED) }
    },
    makeBidiStreamRequest: (path: string, encode: Encode, decode: Decode, metadata: Metadata) =>
      new OwnStream(current(), path, encode, decode, fieldsOf(metadata)),
  }
  // Of what the library's calls take and give, the client uses no more than this.
  return calls as unknown as GrpcCalls
}

/** Those of gRPC that come about on the caller's side. */
const STATUS = { ok: 0, cancelled: 1, deadlineExceeded: 4, unavailable: 14 } as const

/** As the library puts it where nothing was sent: worth another attempt. */
const NOBODY: CallStatus = { code: STATUS.unavailable, details: 'No connection established', metadata: [] }
const LATE: CallStatus = { code: STATUS.deadlineExceeded, details: 'Deadline exceeded', metadata: [] }
const CANCELLED: CallStatus = { code: STATUS.cancelled, details: 'Cancelled on client', metadata: [] }

function soon(act: () => void): () => void {
  const turn = setImmediate(act)
  return () => clearImmediate(turn)
}

const fieldsOf =
  (metadata: Metadata): CallFields =>
  name =>
    String(metadata.get(name)[0] ?? '')

/** Of the metadata the client reads single fields. */
function errorOf({ code, details, metadata: said }: CallStatus): ServiceError {
  const get = (name: string): string[] => said.filter(([each]) => each === name).map(([, value]) => value)
  return Object.assign(new Error(details), { code, details, metadata: { get } as unknown as Metadata })
}

class OwnStream extends Duplex {
  readonly #encode: Encode
  readonly #call: StreamCall | null
  /** Answers that the server wants to know to be taken. */
  #untaken: (() => void)[] = []
  #over = false

  constructor(
    calls: InProcessCalls | null,
    path: string,
    encode: Encode,
    decode: Decode,
    fields: CallFields,
  ) {
    super({ objectMode: true })
    this.#encode = encode
    this.#call =
      calls?.stream(path, fields, {
        message: (bytes, taken) => {
          if (this.push(decode(bytes))) taken()
          else this.#untaken.push(taken)
        },
        ended: error => setImmediate(() => this.#end(error)),
      }) ?? null
    if (this.#call === null) setImmediate(() => this.#end(NOBODY))
  }

  cancel(): void {
    if (this.#over) return
    this.#call?.cancel()
    this.#end(CANCELLED)
  }

  #end(error: CallStatus | null): void {
    if (this.#over) return
    this.#over = true
    this.emit('status', error ?? { code: STATUS.ok })
    if (error === null) this.push(null)
    else this.destroy(errorOf(error))
  }

  override _read(): void {
    const untaken = this.#untaken
    this.#untaken = []
    for (const taken of untaken) taken()
  }

  override _write(message: unknown, _encoding: string, done: () => void): void {
    if (!this.#over) this.#call?.send(this.#encode(message))
    done()
  }

  override _final(done: () => void): void {
    if (!this.#over) this.#call?.halfClose()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#over) {
      this.#over = true
      this.#call?.cancel()
      // Leaving a loop over the stream destroys it. Its owner holds on to it until there is a status.
      this.emit('status', CANCELLED)
    }
    done(error)
  }
}
