import {
  Metadata,
  Server,
  ServerCredentials,
  status as grpcStatus,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
} from '@grpc/grpc-js'
import { asBuffer, LIMITS, ok, refuse, type KvError } from '@kvorum/model'
import { errorFor, OUTCOME_HEADER } from '@kvorum/protocol'
import type { Edge } from '../../edge/edge.js'
import type { StreamWire } from '../../edge/stream.js'
import { streamOpener, unaryRunner } from '../../edge/traced.js'
import { commonNameOf } from '../../tls/judge.js'
import { tokenOf } from '../../auth/bearer.js'
import type { CallMeta, Recipient } from '../../rpc/handler.js'
import { REGISTRY, type AnyStream, type AnyUnary } from '../../rpc/registry.js'
import { LargeRange } from '../../rpc/largeRange.js'
import type { Caller } from '../../tracing/tracing.js'
import type { GrpcFront, GrpcOptions } from '../front.js'
import { headFieldsOf } from '../headFields.js'
import { sendLarge } from './largeAnswer.js'
import { openHttp2 } from './opening.js'

/** The library's own "never". */
const NEVER_MS = 2 ** 31 - 1

/** The same over the library `@grpc/grpc-js`. */
export function createLibraryGrpc(edge: Edge, options: GrpcOptions): GrpcFront {
  const { namesUsers, keepaliveIntervalMs, keepaliveTimeoutMs } = options
  const { limits } = edge
  const server = new Server({
    // Somewhat more than a request may have, so that the refusal can be etcd's.
    'grpc.max_receive_message_length': limits.requestBytesMax + LIMITS.requestOverheadBytes,
    'grpc.max_send_message_length': -1,
    'grpc.max_concurrent_streams': limits.streamsPerConnectionMax,
    'grpc.keepalive_time_ms': keepaliveIntervalMs === 0 ? NEVER_MS : keepaliveIntervalMs,
    'grpc.keepalive_timeout_ms': keepaliveTimeoutMs,
    'grpc.enable_channelz': 0,
  })
  for (const handler of REGISTRY) {
    const { path } = handler.rpc
    if (handler.kind === 'unary')
      server.register(path, unaryCall(edge, handler, namesUsers), same, same, 'unary')
    else if (handler.rpc.requestStream)
      server.register(path, bidiCall(edge, handler, namesUsers), same, same, 'bidi')
    else server.register(path, serverStreamCall(edge, handler, namesUsers), same, same, 'serverStream')
  }
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  return {
    accept: socket => openHttp2(socket, () => injector.injectConnection(socket)),
    drain: graceMs => injector.drain(graceMs),
    close: () => {
      injector.destroy()
      server.forceShutdown()
    },
  }
}

const same = (bytes: Buffer): Buffer => bytes

/** What every kind of call knows about its connection. */
type Calling = Pick<ServerUnaryCall<Buffer, Buffer>, 'metadata' | 'getPeer' | 'getAuthContext'>

function metaOf(call: Calling, namesUsers: boolean): CallMeta {
  const { metadata } = call
  const certificate = namesUsers ? call.getAuthContext().sslPeerCertificate : undefined
  return {
    requireLeader: metadata.get('hasleader')[0] === 'true',
    clientVersion: String(metadata.get('client-api-version')[0] ?? ''),
    session: String(metadata.get('kvorum-session')[0] ?? ''),
    remote: call.getPeer(),
    host: call.getPeer().replace(/:\d+$/, ''),
    token: tokenOf(metadata.get('token')[0] ?? metadata.get('authorization')[0]),
    certificateName: certificate === undefined ? null : commonNameOf(certificate),
  }
}

function statusOf(error: KvError): { code: grpcStatus; details: string } {
  const { grpc, message } = errorFor(error)
  return { code: grpc, details: message }
}

/** Beside the status, which cannot tell it: whether the refused write has had an effect. */
function outcomeOf({ outcome }: KvError): Metadata {
  const metadata = new Metadata()
  metadata.set(OUTCOME_HEADER, outcome)
  return metadata
}

const callerOf = (call: Calling): Caller => ({
  traceparent: String(call.metadata.get('traceparent')[0] ?? ''),
  tracestate: call.metadata.get('tracestate').join(','),
  host: call.getPeer().replace(/:\d+$/, ''),
})

/** The library does not tell which calls share a connection. */
const recipientOf = (call: ServerUnaryCall<Buffer, Buffer>): Recipient => ({
  connection: call,
  whenOver: told => (call.cancelled ? told() : void call.once('cancelled', told)),
})

function unaryCall(edge: Edge, rpc: AnyUnary, namesUsers: boolean) {
  const run = unaryRunner(edge, callerOf)
  return (call: ServerUnaryCall<Buffer, Buffer>, answer: sendUnaryData<Buffer>): void => {
    const { calls } = edge.metrics
    const bytes = call.request
    calls.received(bytes.length)
    // Cancelled: the client has gone, or its deadline has passed. The library says so after every answer, too.
    const gone = new AbortController()
    let answered = false
    call.on('cancelled', () => {
      if (!answered) gone.abort()
    })
    const meta = metaOf(call, namesUsers)
    void run(
      edge,
      rpc,
      { meta, signal: gone.signal, recipient: recipientOf(call) },
      {
        decode: () =>
          bytes.length > edge.limits.requestBytesMax
            ? refuse('requestTooLarge')
            : ok(rpc.request.decode(bytes)),
        encode: response =>
          response instanceof LargeRange ? response : asBuffer(rpc.response.encode(response as never)),
      },
      call,
    ).then(result => {
      if (!result.ok) {
        answered = true
        answer({
          ...statusOf(result.error),
          ...(rpc.single !== undefined && { metadata: outcomeOf(result.error) }),
        })
        return
      }
      const { value } = result
      calls.sent(value.length)
      if (value instanceof LargeRange) {
        void sendLarge(call, value, edge.logger).finally(() => (answered = true))
        return
      }
      answered = true
      answer(null, value)
    })
  }
}

type Writing = Pick<ServerDuplexStream<Buffer, Buffer>, 'write' | 'emit' | 'sendMetadata' | keyof Calling> & {
  end: () => void
}

function streamWire(
  edge: Edge,
  rpc: AnyStream,
  call: Writing,
  namesUsers: boolean,
  flow: StreamWire['flow'],
): StreamWire {
  let headFields = headFieldsOf(rpc)
  return {
    meta: metaOf(call, namesUsers),
    decode: input => rpc.request.decode(input as Buffer),
    write: (response, taken) => {
      const bytes = asBuffer(rpc.response.encode(response as never))
      edge.metrics.calls.sent(bytes.length)
      if (headFields !== null) call.sendMetadata(Metadata.fromHttp2Headers(Object.fromEntries(headFields)))
      headFields = null
      call.write(bytes, taken)
    },
    end: error => {
      if (error === null) call.end()
      else call.emit('error', statusOf(error))
    },
    flow,
  }
}

function bidiCall(edge: Edge, rpc: AnyStream, namesUsers: boolean) {
  const openStream = streamOpener(edge, callerOf)
  return (call: ServerDuplexStream<Buffer, Buffer>): void => {
    const flow = (reading: boolean) => (reading ? call.resume() : call.pause())
    const open = openStream(edge, rpc, streamWire(edge, rpc, call, namesUsers, flow), call)
    call.on('cancelled', open.cancelled)
    call.on('error', open.cancelled)
    call.on('data', (bytes: Buffer) => {
      edge.metrics.calls.received(bytes.length)
      open.receive(bytes)
    })
    call.on('end', open.halfClosed)
  }
}

function serverStreamCall(edge: Edge, rpc: AnyStream, namesUsers: boolean) {
  const openStream = streamOpener(edge, callerOf)
  return (call: ServerWritableStream<Buffer, Buffer>): void => {
    const open = openStream(
      edge,
      rpc,
      streamWire(edge, rpc, call, namesUsers, () => {}),
      call,
    )
    call.on('cancelled', open.cancelled)
    call.on('error', open.cancelled)
    open.receive(call.request)
    open.halfClosed()
  }
}
