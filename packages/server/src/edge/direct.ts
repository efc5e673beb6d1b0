import { performance } from 'node:perf_hooks'
import {
  createStageTimes,
  isPoint,
  LIMITS,
  ok,
  refuse,
  replyOf,
  type Asker,
  type ClientRequest,
  type ClientResult,
  type ErrorCode,
  type KvError,
  type Reply,
  type ReplyHeader,
  type RequestId,
  type Result,
  type StageTimes,
} from '@kvorum/model'
import { toResponse, type RequestRpc } from '@kvorum/protocol'
import { isAudited } from '../auth/audit.js'
import { mayAddKeys } from '../quotas/growth.js'
import { requestFor, type Answered } from '../rpc/forward.js'
import type { Call, CallMeta, Recipient, RequestOf } from '../rpc/handler.js'
import { LargeRange } from '../rpc/largeRange.js'
import { completeRange, firstPageOf, isIncomplete } from '../rpc/range.js'
import type { AnyUnary } from '../rpc/registry.js'
import { readSessionTag } from '../rpc/session.js'
import { isLarge } from './bursts/largeReads.js'
import type { ReadRequest } from './bursts/sharedReads.js'
import { responseHeader, termFloor, type Edge } from './edge.js'
import { refusedByLearner } from './learner.js'
import { isReadOnly } from './readOnly.js'
import { admit, beginUnary, endUnary, failure, handleUnary, type Rooms } from './unary.js'

const RANGE = 'etcdserverpb.KV/Range'

/** Queued reads that share a result also share its encoding. */
const ENCODED = new WeakMap<Reply, Uint8Array>()

export type Encoded = Uint8Array | LargeRange

/**
 * One unary call, from bytes to bytes. What is one request to the node, and most calls are, goes there and comes back
 * without anything in between:
 *
 *   count -> admit -> decode -> check -> node.ask ... answered -> encode -> count
 *
 * Where users or an audit log are in the way, the rings of `handleUnary` do the middle.
 */
export abstract class UnaryCall implements Asker {
  askedAt = 0
  readonly deferrable: boolean
  /** Null: it has not been run. */
  protected rooms: Rooms | null = null
  readonly #edge: Edge
  readonly #rpc: AnyUnary
  readonly #meta: CallMeta
  readonly #recipient: Recipient | undefined
  #bytes: Buffer | null = null
  /** At the node; 0: not there. */
  #asked: RequestId = 0
  /** What the node was asked, if it is a read. */
  #read: ReadRequest | null = null
  #isGivenUp = false
  /** Whether a large request has asked `Uploads` for room. 'queued': it has arrived whole, and waits. */
  #upload: 'none' | 'asked' | 'queued' = 'none'
  #gone: AbortController | null = null

  constructor(edge: Edge, rpc: AnyUnary, meta: CallMeta, recipient?: Recipient) {
    this.#edge = edge
    this.#rpc = rpc
    this.#meta = meta
    this.#recipient = recipient
    this.deferrable = recipient !== undefined
  }

  protected abstract respond(result: Result<Encoded>): void

  /** To be called once. */
  protected run(bytes: Buffer): void {
    const [edge, rpc] = [this.#edge, this.#rpc]
    this.#bytes = bytes
    this.rooms = beginUnary(edge, rpc)
    const refusal = admit(edge, rpc, this.#meta)
    if (refusal !== null) return this.end(refusal)
    if (bytes.length < LIMITS.largeRequestBytes) this.#begin()
    else this.#beginInTurn(bytes.length)
  }

  /** While it is queued it does not count as pending, so that it keeps no small request out. */
  #beginInTurn(bytes: number): void {
    if (this.hasRoomFor(bytes, isAdmitted => this.#leaveQueue(isAdmitted ? null : 'tooManyRequests')))
      return this.#begin()
    this.#upload = 'queued'
    this.#edge.state.pending--
  }

  #leaveQueue(refusal: ErrorCode | null): void {
    this.#upload = 'asked'
    this.#edge.state.pending++
    if (refusal === null) this.#begin()
    else this.end(refuse(refusal))
  }

  /** For a large request, which may still be arriving. See `Uploads.admits`. */
  protected hasRoomFor(bytes: number, decided: (isAdmitted: boolean) => void): boolean {
    if (this.#upload !== 'none' || this.#recipient === undefined) return true
    this.#upload = 'asked'
    return this.#edge.uploads.admits(this.#recipient, bytes, decided)
  }

  #begin(): void {
    const [edge, rooms] = [this.#edge, this.rooms!]
    if (!isDirect(edge, this.#rpc)) return this.#throughRings()
    const request = this.#request(this.#bytes!)
    rooms.decoded = rooms.answered = performance.now()
    if (!request.ok) return this.end(request)
    if (request.value.kind === 'read') this.#read = request.value
    this.#asked = edge.node.ask(request.value, edge.limits.requestTimeoutMs, this)
  }

  /** Nobody waits for the answer any more. */
  protected giveUp(): void {
    if (this.#asked !== 0) this.#edge.node.giveUp(this.#asked)
    this.#isGivenUp = true
    this.#gone?.abort()
    if (this.#upload === 'queued') this.#leaveQueue('canceled')
  }

  #request(bytes: Buffer): Result<ClientRequest> {
    const [edge, rpc, meta] = [this.#edge, this.#rpc, this.#meta]
    try {
      const message = this.#decode(bytes)
      if (!message.ok) return message
      const refusal = refusedByLearner(edge, rpc.name, message.value)
      if (refusal !== null) return refusal
      const tag = readSessionTag(meta.session)
      if (!tag.ok) return tag
      this.rooms!.readsOnly = isReadOnly(rpc.name, message.value)
      const adjust = rpc.name === RANGE ? firstPageOf(message.value as RequestOf<typeof RANGE>) : rpc.single!
      return requestFor(edge, rpc.name as RequestRpc, message.value as never, adjust, tag.value)
    } catch (error) {
      return failure(edge, rpc.name, error)
    }
  }

  #decode(bytes: Buffer): Result<unknown> {
    return bytes.length > this.#edge.limits.requestBytesMax
      ? refuse('requestTooLarge')
      : ok(this.#rpc.request.decode(bytes))
  }

  answered(result: ClientResult, times: StageTimes | null): void {
    this.#asked = 0
    this.rooms!.stages = times
    const recipient = this.#recipient
    if (this.#read === null || recipient === undefined || !isLarge(result)) return this.#answer(result)
    const { signal } = this.#call()
    void this.#edge.reads
      .admit(this.#read, result, { recipient, signal })
      .then(admitted => this.#answer(admitted, true))
  }

  #answer(result: ClientResult, mayBeShared = false): void {
    this.rooms!.answered = performance.now()
    if (!result.ok) return this.#refused(result.error)
    const { header } = result.value
    const reply = replyOf(result.value)
    if (this.#read !== null && mayHavePages(this.#read) && isIncomplete(reply))
      void this.#complete({ request: this.#read, header, reply })
    else this.end(ok(mayBeShared ? this.#encodeOnce(header, reply) : this.#encode(header, reply)))
  }

  #encodeOnce(header: ReplyHeader, reply: Reply): Uint8Array {
    if (this.#edge.reads.queued === 0) return this.#encode(header, reply)
    const bytes = ENCODED.get(reply) ?? this.#encode(header, reply)
    ENCODED.set(reply, bytes)
    return bytes
  }

  #refused(error: KvError): void {
    if (isOvertaken(this.#rpc, error)) this.#throughRings()
    else this.end({ ok: false, error })
  }

  async #complete(first: Answered): Promise<void> {
    const result = await completeRange(this.#edge, first, this.#call())
      .then(whole => (whole.ok ? ok(this.#encodeMessage(whole.value)) : whole))
      .catch((error: unknown) => failure(this.#edge, RANGE, error))
    this.rooms!.answered = performance.now()
    if (result.ok) this.end(result)
    else this.#refused(result.error)
  }

  #encodeMessage(response: unknown): Encoded {
    return response instanceof LargeRange ? response : this.#rpc.response.encode(response as never)
  }

  #call(): Call {
    this.#gone ??= new AbortController()
    if (this.#isGivenUp) this.#gone.abort()
    return {
      meta: this.#meta,
      signal: this.#gone.signal,
      stages: (this.rooms!.stages ??= createStageTimes()),
      recipient: this.#recipient,
    }
  }

  #encode(header: ReplyHeader, reply: Reply): Uint8Array {
    const edge = this.#edge
    const { revision, term, ageMs = 0 } = header
    if (reply.kind === 'op')
      return edge.answers.response({ revision, term: termFloor(edge, term), ageMs }, reply)
    return this.#rpc.response.encode(toResponse(responseHeader(edge, header), reply) as never)
  }

  #throughRings(): void {
    const [edge, rpc] = [this.#edge, this.#rpc]
    const decode = (): Result<unknown> => this.#decode(this.#bytes!)
    const encode = (response: unknown): Encoded => this.#encodeMessage(response)
    void handleUnary(edge, rpc, this.#call(), { decode, encode }, this.rooms!).then(result =>
      this.end(result),
    )
  }

  protected end(result: Result<Encoded>): void {
    endUnary(this.#edge, this.#rpc, this.#meta, this.rooms!, result.ok ? null : result.error)
    this.respond(result)
  }
}

/** Neither users nor an audit log nor rates nor quotas have anything to do with the call. */
const isDirect = ({ node, audit, rates, quotas }: Edge, rpc: AnyUnary): boolean =>
  rpc.single !== undefined &&
  rates === null &&
  (quotas === null || !mayAddKeys(rpc.name)) &&
  node.auth()?.enabled === false &&
  (audit === null || !isAudited(rpc.name))

/** Of a range there may be more than one message can be made of at a time. */
const mayHavePages = ({ op }: ReadRequest): boolean => op.kind === 'range' && !isPoint(op.range)

/** Users were switched on while it was under way, or what it had begun to read was compacted. */
const isOvertaken = (rpc: AnyUnary, { code, outcome }: KvError): boolean =>
  outcome === 'notApplied' && (code === 'authOutdated' || (code === 'compacted' && rpc.name === RANGE))
