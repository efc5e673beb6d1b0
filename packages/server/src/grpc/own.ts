import { TLSSocket } from 'node:tls'
import { GrpcServer, type Call, type CallSink, type ClientSocket, type Head, type Status } from '@kvorum/grpc'
import { LIMITS, refuse, type KvError, type Result } from '@kvorum/model'
import { remoteOf } from '@kvorum/peer'
import { tokenOf } from '../auth/bearer.js'
import { ThreadSocket } from '../connectionThread/threadSocket.js'
import { UnaryCall, type Encoded } from '../edge/direct.js'
import type { Edge } from '../edge/edge.js'
import { openStream, type StreamWire } from '../edge/stream.js'
import { endSpan } from '../edge/span.js'
import { openInSpan } from '../edge/traced.js'
import { shedUnary } from '../edge/unary.js'
import { overHttp2 } from '../http/http2.js'
import type { CallMeta } from '../rpc/handler.js'
import { LargeRange } from '../rpc/largeRange.js'
import { REGISTRY, type AnyHandler, type AnyStream, type AnyUnary } from '../rpc/registry.js'
import { commonNameOf } from '../tls/judge.js'
import type { Caller, CallSpan } from '../tracing/tracing.js'
import type { AcceptHttp, GrpcFront, GrpcOptions } from './front.js'
import { headFieldsOf } from './headFields.js'
import { sendLarge } from './largeCall.js'
import { statusOf, statusWithOutcome } from './statuses.js'

const HANDLERS: ReadonlyMap<string, AnyHandler> = new Map(
  REGISTRY.map(handler => [handler.rpc.path, handler]),
)

/** gRPC in a few steps: what a socket gives becomes calls, and their answers leave in one write. */
export function createOwnGrpc(edge: Edge, options: GrpcOptions, http: AcceptHttp | null): GrpcFront {
  const { limits, tracing } = edge
  const open = (call: Call): CallSink | Status => {
    const handler = HANDLERS.get(call.head.path)
    if (handler === undefined) return unknownMethod(call.head.path)
    const meta = metaOf(call, options.namesUsers)
    return handler.kind === 'unary'
      ? new OneMessage(edge, handler, call, meta)
      : streamingCall(edge, handler, call, meta, openStream)
  }
  const openTraced = (call: Call): CallSink | Status => {
    const handler = HANDLERS.get(call.head.path)
    const span = handler === undefined ? null : tracing!.begin(handler.labels, callerOf(call))
    if (handler === undefined || span === null) return open(call)
    const meta = metaOf(call, options.namesUsers)
    return handler.kind === 'unary'
      ? new TracedMessage(edge, handler, call, meta, span)
      : streamingCall(edge, handler, call, meta, (...stream) => openInSpan(span, ...stream))
  }
  const server = new GrpcServer(
    {
      open: tracing === null ? open : openTraced,
      ...(tracing === null ? { refuseAtOnce: head => shed(edge, head) } : {}),
      ...(http === null ? {} : { openHttp: call => overHttp2(call, http) }),
    },
    {
      limits: {
        // Somewhat more than a request may have, so that the refusal can be etcd's.
        messageBytesMax: limits.requestBytesMax + LIMITS.requestOverheadBytes,
        callsMax: limits.streamsPerConnectionMax,
      },
      isHeld: edge.arrivals.goFirst,
      keepaliveIntervalMs: options.keepaliveIntervalMs,
      keepaliveTimeoutMs: options.keepaliveTimeoutMs,
    },
  )
  return {
    accept: socket => server.accept(socket),
    drain: graceMs => server.drain(graceMs),
    close: () => server.close(),
  }
}

function shed(edge: Edge, { path }: Head): Status | null {
  if (edge.state.overload?.isOn !== true) return null
  const handler = HANDLERS.get(path)
  const error = handler?.kind === 'unary' && handler.single !== undefined ? shedUnary(edge, handler) : null
  return error === null ? null : statusWithOutcome(error)
}

const UNIMPLEMENTED = 12

const unknownMethod = (path: string): Status => ({
  code: UNIMPLEMENTED,
  details: `The server does not implement the method ${path}`,
})

/** Once for all calls of a connection that say the same of themselves. */
function metaOf({ head, socket }: Call, namesUsers: boolean): CallMeta {
  return (head.note ??= readMeta(head, socket, namesUsers)) as CallMeta
}

function readMeta(head: Head, socket: ClientSocket, namesUsers: boolean): CallMeta {
  return {
    requireLeader: head.get('hasleader') === 'true',
    clientVersion: head.get('client-api-version'),
    session: head.get('kvorum-session'),
    remote: remoteOf(socket),
    host: socket.remoteAddress ?? 'unknown',
    token: tokenOf(head.get('token') || head.get('authorization')),
    certificateName: namesUsers ? certificateNameOf(socket) : null,
  }
}

function certificateNameOf(socket: ClientSocket): string | null {
  if (socket instanceof ThreadSocket) return socket.certificateName
  return socket instanceof TLSSocket ? commonNameOf(socket.getPeerCertificate()) : null
}

const callerOf = ({ head, socket }: Call): Caller => ({
  traceparent: head.get('traceparent'),
  tracestate: head.get('tracestate'),
  host: socket.remoteAddress ?? '',
})

/** One message, one answer. */
class OneMessage extends UnaryCall implements CallSink {
  readonly #edge: Edge
  readonly #rpc: AnyUnary
  readonly #call: Call
  #request: Buffer | null = null

  constructor(edge: Edge, rpc: AnyUnary, call: Call, meta: CallMeta) {
    super(edge, rpc, meta, call)
    this.#edge = edge
    this.#rpc = rpc
    this.#call = call
  }

  announced(length: number): void {
    const decided = (isAdmitted: boolean): void =>
      isAdmitted ? this.#call.flow(true) : this.#refuse(refuse('tooManyRequests').error)
    if (!this.hasRoomFor(length, decided)) this.#call.flow(false)
  }

  message(bytes: Buffer): void {
    this.#edge.metrics.calls.received(bytes.length)
    if (this.#request !== null)
      return this.#call.refuse({
        code: UNIMPLEMENTED,
        details: 'this method takes one request message, but got more',
      })
    this.#request = this.#call.keep(bytes)
  }

  halfClosed(): void {
    if (this.#request !== null) this.run(this.#request)
    else
      this.#call.refuse({
        code: UNIMPLEMENTED,
        details: 'this method takes one request message, but got none',
      })
  }

  gone(): void {
    this.giveUp()
  }

  protected override respond(result: Result<Encoded>): void {
    if (!result.ok) return this.#refuse(result.error)
    const { value } = result
    this.#edge.metrics.calls.sent(value.length)
    if (value instanceof LargeRange) void sendLarge(this.#call, value, this.#edge.logger)
    else this.#call.answer(value)
  }

  #refuse(error: KvError): void {
    this.#call.refuse(this.#rpc.single === undefined ? statusOf(error) : statusWithOutcome(error))
  }
}

/** The same in a span, which ends with the answer. */
class TracedMessage extends OneMessage {
  readonly #span: CallSpan

  constructor(edge: Edge, rpc: AnyUnary, call: Call, meta: CallMeta, span: CallSpan) {
    super(edge, rpc, call, meta)
    this.#span = span
  }

  protected override end(result: Result<Encoded>): void {
    super.end(result)
    endSpan(this.#span, result.ok ? null : result.error, this.rooms!)
  }
}

function streamingCall(
  edge: Edge,
  rpc: AnyStream,
  call: Call,
  meta: CallMeta,
  open: typeof openStream,
): CallSink {
  call.headFields = headFieldsOf(rpc)
  const wire: StreamWire = {
    meta,
    decode: input => rpc.request.decode(input as Buffer),
    write: (response, taken) => {
      const bytes = rpc.response.encode(response as never)
      edge.metrics.calls.sent(bytes.length)
      call.write(bytes, taken)
    },
    writeEncoded: (pieces, taken) => {
      const length = pieces.reduce((sum, piece) => sum + piece.length, 0)
      edge.metrics.calls.sent(length)
      call.writePieces(length, pieces, taken)
    },
    end: error => (error === null ? call.end() : call.refuse(statusOf(error))),
    flow: reading => call.flow(reading),
  }
  const stream = open(edge, rpc, wire)
  return {
    gone: stream.cancelled,
    message: bytes => {
      edge.metrics.calls.received(bytes.length)
      stream.receive(bytes)
    },
    halfClosed: stream.halfClosed,
  }
}
