import type { ClientDuplexStream, Metadata } from '@grpc/grpc-js'
import type { Init, StreamCall, StreamListener } from '@kvorum/protocol'
import type { Clock } from '../clock.js'
import type { GrpcCalls } from '../endpoint.js'
import type { Method } from '../method.js'
import { VirtualStream, type Encode } from '../virtualStream.js'
import { SharedStream } from './sharedStream.js'

/** So many watches get a stream each, and with it their own flow control. */
const SINGLE_MAX = 16
/** In a burst, new watches are spread over up to so many shared streams... */
const SHARED_MAX = 16
/** ...once so many wait to be created in each. */
const QUEUED_MAX = 2

/**
 * The watch streams to one server. Proxies often allow only 100 streams on a connection, and all further calls wait until one ends.
 * So most watches of a program that has many share their streams.
 */
export class WatchStreams {
  readonly #client: GrpcCalls
  readonly #clock: Clock
  /** Each with its token. Servers check it for every new watch, so a stream with an old one only serves the watches that it has. */
  readonly #shared = new Map<SharedStream, string>()
  #single = 0

  constructor(client: GrpcCalls, clock: Clock) {
    this.#client = client
    this.#clock = clock
  }

  /** For one watch. In a shared stream, which emits no headers, only the request that creates it may be written. */
  open<Request, Response>(
    { path, encode, decode }: Method<Request, Response>,
    metadata: Metadata,
    token: string,
  ): ClientDuplexStream<Init<Request>, Response> {
    if (this.#single < SINGLE_MAX) {
      const single = this.#client.makeBidiStreamRequest(path, encode, decode, metadata)
      this.#single++
      return single.on('status', () => this.#single--)
    }
    const part = new VirtualStream(encode as Encode, decode, listener =>
      this.#part(listener, metadata, token),
    )
    return part as unknown as ClientDuplexStream<Init<Request>, Response>
  }

  #part(listener: StreamListener, metadata: Metadata, token: string): StreamCall {
    let cancel = (): void => undefined
    return {
      send: request => void (cancel = this.#withRoom(metadata, token).add(request, listener)),
      halfClose: () => undefined,
      cancel: () => cancel(),
    }
  }

  #withRoom(metadata: Metadata, token: string): SharedStream {
    const usable = [...this.#shared.keys()].filter(
      stream => this.#shared.get(stream) === token && stream.hasRoom,
    )
    const ready = usable.find(({ queued }) => queued < QUEUED_MAX)
    if (ready !== undefined) return ready
    if (usable.length >= SHARED_MAX)
      return usable.reduce((best, other) => (other.queued < best.queued ? other : best))
    const stream: SharedStream = new SharedStream(this.#client, metadata, this.#clock, () =>
      this.#shared.delete(stream),
    )
    this.#shared.set(stream, token)
    return stream
  }
}
