import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { MalformedError, ok, refuse, type KvError } from '@kvorum/model'
import {
  errorFor,
  gatewayError,
  gatewayStreamError,
  JsonSequence,
  OUTCOME_HEADER,
  parseJsonBytes,
} from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import type { StreamWire } from '../edge/stream.js'
import { streamOpener, unaryRunner, type OpenWith } from '../edge/traced.js'
import { tokenOf } from '../auth/bearer.js'
import type { CallMeta } from '../rpc/handler.js'
import type { Caller } from '../tracing/tracing.js'
import { REGISTRY, type AnyStream, type AnyUnary } from '../rpc/registry.js'
import { LargeRange } from '../rpc/largeRange.js'
import { bodyBytesMax, readBody } from './body.js'
import { whenClosed } from './closed.js'
import { largeJson } from './largeAnswer.js'
import { Patience } from './patience.js'
import { recipientOf } from './recipient.js'

/** The JSON gateway: every RPC that has a path there, with the handlers that gRPC uses. */
export function addGateway(app: FastifyInstance, edge: Edge): void {
  for (const handler of REGISTRY)
    for (const path of handler.rpc.gateway)
      if (handler.kind === 'unary') app.post(path, unaryRoute(edge, handler))
      else app.post(path, streamRoute(edge, handler))
}

const JSON_TYPE = 'application/json'

/** Clients of HTTP say it as such, or as etcd's gateway takes it. */
export function callerOf({ headers, socket }: IncomingMessage): Caller {
  const said = (name: string): string => String(headers[name] ?? headers[`grpc-metadata-${name}`] ?? '')
  return {
    traceparent: said('traceparent'),
    tracestate: said('tracestate'),
    host: socket.remoteAddress ?? '',
  }
}

export function metaOf({ headers, socket }: IncomingMessage): CallMeta {
  /** What a client of gRPC says under that name. */
  const metadata = (name: string): string => String(headers[`grpc-metadata-${name}`] ?? '')
  return {
    requireLeader: metadata('hasleader') === 'true',
    clientVersion: metadata('client-api-version'),
    remote: socket.remoteAddress ?? '',
    host: socket.remoteAddress ?? '',
    token: tokenOf(metadata('token') || headers.authorization || metadata('authorization')),
    certificateName: null,
    session: metadata('kvorum-session') || String(headers['kvorum-session'] ?? ''),
  }
}

function unaryRoute(edge: Edge, rpc: AnyUnary) {
  const run = unaryRunner(edge, callerOf)
  return async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    const gone = new AbortController()
    const patience = Patience.of(request.headers, () => gone.abort())
    if (!patience.ok) return sendError(reply, patience.error)
    whenClosed(reply.raw, () => gone.abort())
    const recipient = recipientOf(gone.signal)
    const body = await readBody(edge, request.raw, recipient)
    if (body.ok) edge.metrics.calls.received(body.value.length)
    const result = await run(
      edge,
      rpc,
      { meta: metaOf(request.raw), signal: gone.signal, recipient },
      {
        decode: () => {
          if (!body.ok) return body
          const message = rpc.request.fromJson(parseJsonBytes(body.value))
          return isTooLarge(edge, rpc, body.value, message) ? refuse('requestTooLarge') : ok(message)
        },
        encode: response =>
          response instanceof LargeRange ? response : JSON.stringify(rpc.response.toJson(response as never)),
      },
      request.raw,
    )
    patience.value.stop()
    void reply.type(JSON_TYPE)
    if (result.ok && result.value instanceof LargeRange)
      return sendLarge(edge, reply, result.value, gone.signal)
    if (result.ok) {
      edge.metrics.calls.sent(result.value.length)
      return reply.send(result.value)
    }
    if (!request.raw.complete) void reply.header('connection', 'close')
    const { code, outcome } = result.error
    if (rpc.single !== undefined) void reply.header(OUTCOME_HEADER, outcome)
    const isLate = code === 'canceled' && patience.value.over
    return sendError(reply, isLate ? refuse('deadlineExceeded').error : result.error)
  }
}

function sendLarge(edge: Edge, reply: FastifyReply, answer: LargeRange, gone: AbortSignal): FastifyReply {
  gone.addEventListener('abort', () => answer.close(), { once: true })
  if (gone.aborted) answer.close()
  const text = largeJson(answer, bytes => edge.metrics.calls.sent(bytes))
  return reply.send(Readable.from(text, { objectMode: false }))
}

/** The limit is on the message, whatever its JSON looks like; a body below it cannot hold a larger one. */
const isTooLarge = (edge: Edge, rpc: AnyUnary, body: Buffer, message: unknown): boolean =>
  body.length > edge.limits.requestBytesMax &&
  rpc.request.encode(message as never).length > edge.limits.requestBytesMax

export function sendError(reply: FastifyReply, error: KvError): FastifyReply {
  const wire = errorFor(error)
  return reply
    .code(wire.http)
    .type(JSON_TYPE)
    .send(JSON.stringify(gatewayError(wire)))
}

function streamRoute(edge: Edge, rpc: AnyStream) {
  const open = streamOpener(edge, callerOf)
  return (request: FastifyRequest, reply: FastifyReply): void => {
    let late = (): void => {}
    const patience = Patience.of(request.headers, () => late())
    if (!patience.ok) return void sendError(reply, patience.error)
    reply.hijack()
    whenClosed(reply.raw, () => patience.value.stop())
    late = pump(edge, rpc, open, request.raw, reply.raw)
  }
}

/**
 * A stream over HTTP/1.1: requests are JSON objects one after the other, answers one object per chunk. The
 * status line waits for the first answer, so that a refusal can have its own. What it returns ends the stream: its client
 * no longer waits.
 */
function pump(
  edge: Edge,
  rpc: AnyStream,
  openStream: OpenWith<IncomingMessage>,
  request: IncomingMessage,
  response: ServerResponse,
): () => void {
  const head = (status: number): void => {
    if (!response.headersSent) response.writeHead(status, { 'content-type': JSON_TYPE, connection: 'close' })
  }
  const end = (error: KvError | null): void => {
    const wire = error === null ? null : errorFor(error)
    head(wire === null ? 200 : wire.http)
    response.end(wire === null ? '' : `${JSON.stringify(gatewayStreamError(wire))}\n`)
    // What the client still sends is thrown away.
    request.resume()
  }
  const wire: StreamWire = {
    meta: metaOf(request),
    decode: input => {
      if (input instanceof MalformedError) throw input
      return rpc.request.fromJson(input)
    },
    write: (message, taken) => {
      const line = `${JSON.stringify({ result: rpc.response.toJson(message as never) })}\n`
      edge.metrics.calls.sent(line.length)
      head(200)
      response.write(line, taken)
    },
    end,
    flow: reading => (reading ? request.resume() : request.pause()),
  }
  const open = openStream(edge, rpc, wire, request)
  readSequence(request, bodyBytesMax(edge.limits.requestBytesMax), {
    bytes: count => edge.metrics.calls.received(count),
    item: open.receive,
    end: open.halfClosed,
  })
  request.on('error', open.cancelled)
  response.on('error', open.cancelled)
  whenClosed(response, open.cancelled)
  return () => {
    if (response.writableEnded) return
    open.cancelled()
    end(refuse('deadlineExceeded').error)
  }
}

interface SequenceSink {
  readonly bytes: (count: number) => void
  readonly item: (value: unknown) => void
  readonly end: () => void
}

/** What is not JSON is handed on as its error, so that the stream refuses it like any other bad message. */
function readSequence(request: IncomingMessage, bytesMax: number, sink: SequenceSink): void {
  const sequence = new JsonSequence(bytesMax)
  let broken = false
  const guarded = (act: () => void): void => {
    if (broken) return
    try {
      act()
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error
      broken = true
      sink.item(error)
    }
  }
  request.on('data', (chunk: Buffer) =>
    guarded(() => {
      sink.bytes(chunk.length)
      for (const value of sequence.push(chunk)) sink.item(value)
    }),
  )
  request.on('end', () =>
    guarded(() => {
      sequence.end()
      sink.end()
    }),
  )
}
