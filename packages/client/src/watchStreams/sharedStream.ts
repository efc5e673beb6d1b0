import { status as Status, type ClientDuplexStream, type Metadata, type StatusObject } from '@grpc/grpc-js'
import type { CallStatus, pb, StreamListener } from '@kvorum/protocol'
import type { Clock } from '../clock.js'
import type { GrpcCalls } from '../endpoint.js'
import { METHODS } from '../method.js'
import { STREAM_BYTES_MAX } from '../proxies.js'
import { keepAskingForProgress } from './progress.js'

/** A kvorum server allows ten times as many by default. */
const WATCHES_MAX = 1_000
/** What a watch sends beside its first request: the request that cancels it, and the prefixes of both. */
const OVERHEAD_BYTES = 24
/** Responses that a watch has not read yet. Beyond this it has to leave, because waiting for it would hold up the others. */
const UNREAD_BYTES_MAX = 1024 * 1024
/** In a response to a progress request, which is for all watches that have been created. */
const ALL_WATCHES = -1n

interface Response {
  readonly bytes: Buffer
  readonly message: pb.WatchResponse
}

interface Member {
  readonly request: Buffer
  readonly listener: StreamListener
  /** Null until the server has created the watch. */
  id: bigint | null
  unreadBytes: number
}

/**
 * One gRPC stream that carries many watches. If a watch cannot stay in it, its part of the stream ends without an error, and it can
 * resume in a stream of its own.
 */
export class SharedStream {
  readonly #stream: ClientDuplexStream<Buffer, Response>
  readonly #members = new Set<Member>()
  /**
   * Watches are created one at a time. The response does not say which request it is for, and etcd's gRPC proxy responds in any
   * order. This one may have left.
   */
  #creating: Member | null = null
  readonly #queued = new Set<Member>()
  readonly #created = new Map<bigint, Member>()
  readonly #ended: () => void
  #writtenBytes = 0

  /** `ended`: it takes no more watches. May be called twice. */
  constructor(client: GrpcCalls, metadata: Metadata, clock: Clock, ended: () => void) {
    const { path, decode } = METHODS.watch
    this.#ended = ended
    this.#stream = client.makeBidiStreamRequest<Buffer, Response>(
      path,
      bytes => bytes,
      bytes => ({ bytes, message: decode(bytes) }),
      metadata,
    )
    this.#stream.on('data', (response: Response) => this.#receive(response))
    // The status says the same.
    this.#stream.on('error', () => undefined)
    this.#stream.on('status', (status: StatusObject) => this.#lose(status))
    keepAskingForProgress(this.#stream, clock, () => this.#askForProgress())
  }

  get hasRoom(): boolean {
    return this.#members.size < WATCHES_MAX && this.#writtenBytes < STREAM_BYTES_MAX
  }

  /** Watches that wait for their turn to be created. */
  get queued(): number {
    return this.#queued.size
  }

  /** `request` creates the watch. Returns a function that cancels it. */
  add(request: Buffer, listener: StreamListener): () => void {
    const member: Member = { request, listener, id: null, unreadBytes: 0 }
    this.#members.add(member)
    this.#queued.add(member)
    this.#writtenBytes += request.length + OVERHEAD_BYTES
    if (this.#creating === null) this.#createNext()
    return () => this.#remove(member)
  }

  #createNext(): void {
    const [next = null] = this.#queued
    this.#creating = next
    if (next === null) return
    this.#queued.delete(next)
    this.#stream.write(next.request)
  }

  #remove(member: Member): void {
    if (!this.#members.delete(member)) return
    this.#queued.delete(member)
    if (this.#members.size === 0) {
      this.#ended()
      this.#stream.cancel()
    } else if (member.id !== null && this.#created.delete(member.id)) this.#cancel(member.id)
  }

  #cancel(id: bigint): void {
    this.#stream.write(METHODS.watch.encode({ cancel_request: { watch_id: id } }))
  }

  #askForProgress(): void {
    this.#writtenBytes += OVERHEAD_BYTES
    this.#stream.write(METHODS.watch.encode({ progress_request: {} }))
  }

  #receive({ bytes, message: { created, canceled, watch_id: id } }: Response): void {
    if (this.#members.size === 0) return
    if (id === ALL_WATCHES && !created) return this.#created.forEach(each => this.#deliver(each, bytes))
    const member = created ? this.#creating : (this.#created.get(id) ?? null)
    if (member === null) return
    if (created) this.#createNext()
    if (!this.#members.has(member)) return canceled ? undefined : this.#cancel(id)
    if (created && !canceled) {
      member.id = id
      this.#created.set(id, member)
    }
    this.#deliver(member, bytes)
  }

  #deliver(member: Member, bytes: Buffer): void {
    if (member.unreadBytes > UNREAD_BYTES_MAX) {
      this.#remove(member)
      return member.listener.ended(null)
    }
    member.unreadBytes += bytes.length
    member.listener.message(bytes, () => (member.unreadBytes -= bytes.length))
  }

  #lose(status: StatusObject): void {
    const members = [...this.#members]
    this.#members.clear()
    this.#ended()
    for (const { listener } of members) listener.ended(endFor(status))
  }
}

/** What the end of the stream means for each watch in it. */
function endFor({ code, details }: StatusObject): CallStatus | null {
  // The server allows fewer watches in a stream, or the response for one of them was too large.
  if (code === Status.RESOURCE_EXHAUSTED) return null
  return { code: code === Status.OK ? Status.UNAVAILABLE : code, details, metadata: [] }
}
