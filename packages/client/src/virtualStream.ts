import { Duplex } from 'node:stream'
import { status as Status, type Metadata, type ServiceError } from '@grpc/grpc-js'
import type { CallStatus, StreamCall, StreamListener } from '@kvorum/protocol'

export type Encode = (message: unknown) => Buffer
export type Decode = (bytes: Uint8Array) => unknown

/** The library's words for a call that was never sent, and is therefore retried. */
export const NOBODY: CallStatus = {
  code: Status.UNAVAILABLE,
  details: 'No connection established',
  metadata: [],
}
export const CANCELLED: CallStatus = { code: Status.CANCELLED, details: 'Cancelled on client', metadata: [] }

/** The client only reads single fields of the metadata. */
export function errorOf({ code, details, metadata: said }: CallStatus): ServiceError {
  const get = (name: string): string[] => said.filter(([each]) => each === name).map(([, value]) => value)
  return Object.assign(new Error(details), { code, details, metadata: { get } as unknown as Metadata })
}

/** Behaves like a stream of the gRPC library, but has no HTTP/2 stream of its own. */
export class VirtualStream extends Duplex {
  readonly #encode: Encode
  readonly #call: StreamCall | null
  /** Callbacks that tell the sender when there is room again. */
  #untaken: (() => void)[] = []
  #over = false

  /** `open` returns null if there is no server. */
  constructor(encode: Encode, decode: Decode, open: (listener: StreamListener) => StreamCall | null) {
    super({ objectMode: true })
    this.#encode = encode
    this.#call = open({
      message: (bytes, taken) => {
        if (this.push(decode(bytes))) taken()
        else this.#untaken.push(taken)
      },
      ended: error => setImmediate(() => this.#end(error)),
    })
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
    this.emit('status', error ?? { code: Status.OK })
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
