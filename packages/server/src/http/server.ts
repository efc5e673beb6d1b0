import type { Server } from 'node:http'
import type { Duplex } from 'node:stream'
import { TLSSocket } from 'node:tls'
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import { GrpcServer, type ClientSocket, type Status } from '@kvorum/grpc'
import { ETCD_API_VERSION, KVORUM_VERSION, refuse } from '@kvorum/model'
import { gatewayError, wireError, type WireError } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import { boundCalls } from './callsPerConnection.js'
import type { ConsoleMode } from './console/modes.js'
import { addConsole } from './console/routes.js'
import { addDebugVars } from './debug.js'
import { addGateway, sendError } from './gateway.js'
import { addHealth } from './health.js'
import { addHostCheck } from './host.js'
import { overHttp2 } from './http2.js'
import { allowKeyHeaders } from './kv/cors.js'
import { isAboutKeys, routedPath } from './kv/key.js'
import { addKeys, OPERATIONS, refuseKeys, refuseServicePath } from './kv/routes.js'
import { addOpenApi } from './openApi/routes.js'
import { isFromElsewhere } from './origin.js'
import { paceRequests } from './pacing.js'
import { addWebSockets, type WebSockets } from './websocket.js'

/** HTTP over sockets that somebody else accepted. */
export interface HttpFront {
  /** HTTP/1.1. */
  readonly accept: (connection: Duplex) => void
  /** HTTP/2 without gRPC. */
  readonly acceptHttp2: (socket: ClientSocket) => void
  /** Ends connections that are between two requests, and lets the others finish. */
  readonly drain: (graceMs: number) => void
  readonly close: () => Promise<void>
}

const HEADERS_MS = 10_000
/** Connections in use have had an answer by then, which told their clients to make new ones. */
const IN_USE_MS = 500
const IDLE_MS = 120_000

export interface HttpOptions {
  readonly corsOrigins: readonly string[]
  /** Hosts that requests without TLS may name; '*' is any. */
  readonly hostWhitelist: readonly string[]
  readonly console: ConsoleMode
}

/** Everything that is answered over HTTP. */
export async function createHttp(edge: Edge, options: HttpOptions): Promise<HttpFront> {
  const app = createApp(edge)
  addHostCheck(app, options.hostWhitelist)
  addCors(app, options.corsOrigins)
  boundCalls(app, edge.limits.streamsPerConnectionMax)
  addGateway(app, edge)
  addKeys(app, edge)
  addOpenApi(app, OPERATIONS)
  addConsole(app, options.console)
  addHealth(app, edge)
  addDebugVars(app, edge)
  app.get('/version', () => {
    const { clusterVersion } = edge.node.status()
    return {
      etcdserver: ETCD_API_VERSION,
      etcdcluster: clusterVersion || 'not_decided',
      // Follows the cluster's at once: nothing has to be rewritten.
      storage: clusterVersion || 'unknown',
      kvorum: KVORUM_VERSION,
    }
  })
  await finish(app, edge)
  return front(app, edge, addWebSockets(app.server, edge, options))
}

/** Metrics and health alone. */
export async function createMetricsHttp(edge: Edge): Promise<HttpFront> {
  const app = createApp(edge)
  addHealth(app, edge)
  await finish(app, edge)
  return front(app, edge, null)
}

function createApp({ arrivals }: Edge): FastifyInstance {
  const app = fastify({
    logger: false,
    schemaController: { compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas } },
    rewriteUrl: request => routedPath((request.url ?? '/').replace(/^\/v3beta\//, '/v3/')),
    // A stream's request may take as long as it likes; the headers and other bodies may not (see body.ts).
    requestTimeout: 0,
    keepAliveTimeout: IDLE_MS,
    http: { headersTimeout: HEADERS_MS, connectionsCheckingInterval: 1000 },
    frameworkErrors: (_error, request, reply) => void refuseUrl(request, reply),
  })
  paceRequests(app, arrivals.goFirst)
  takeAnyBody(app)
  return app
}

const BAD_PATH = 'a part of the path is too long, or is not correctly percent-encoded'

/** The router could not read the path. */
const refuseUrl = ({ url }: FastifyRequest, reply: FastifyReply): FastifyReply =>
  isAboutKeys(url)
    ? refuseKeys(reply, refuse('malformed', { detail: BAD_PATH }).error)
    : answer(reply, wireError('invalidArgument', 'bad URL'))

/** Routes check their own input, so Fastify need not load its schema compilers. */
function noSchemas(): never {
  throw new Error('a route has a Fastify schema, but no schema compiler is set up')
}

/** From when clients are to go elsewhere, an answer is the last on its connection. */
function endWhenLeaving(app: FastifyInstance, { state }: Edge): void {
  app.addHook('onSend', (_request, reply, payload, done) => {
    if (state.leaving) void reply.header('connection', 'close')
    done(null, payload)
  })
}

async function finish(app: FastifyInstance, edge: Edge): Promise<void> {
  endWhenLeaving(app, edge)
  app.get('/metrics', async (_request, reply) =>
    reply.type(edge.metrics.contentType).send(await edge.metrics.render()),
  )
  app.setNotFoundHandler((request, reply) => nobody(app, request, reply))
  app.setErrorHandler((error, request, reply) => {
    edge.logger.error({ url: request.url, error: String(error) }, 'a request failed')
    const tell = isAboutKeys(request.url) ? refuseKeys : sendError
    return tell(reply, refuse('internal', { outcome: 'unknown' }).error)
  })
  await app.ready()
}

const UNIMPLEMENTED = 12
const NO_GRPC: Status = {
  code: UNIMPLEMENTED,
  details: 'this address serves only HTTP; gRPC is at --listen-client-urls',
}

function front(app: FastifyInstance, edge: Edge, webSockets: WebSockets | null): HttpFront {
  const server = app.server as Server
  // Without this event, which a server that never listens does not get, headersTimeout is not enforced.
  server.emit('listening')
  server.on('connection', parseTlsAsStream)
  const accept = (connection: Duplex): void => void server.emit('connection', connection)
  const http2 = new GrpcServer(
    { open: () => NO_GRPC, openHttp: call => overHttp2(call, accept) },
    { limits: { callsMax: edge.limits.streamsPerConnectionMax } },
  )
  let closing: NodeJS.Timeout | undefined
  return {
    accept,
    acceptHttp2: socket => http2.accept(socket),
    drain: graceMs => {
      // Closed at once, a connection could end while its next request is on the way: see `endWhenLeaving`.
      closing = setInterval(() => server.closeIdleConnections(), IN_USE_MS)
      http2.drain(graceMs)
    },
    close: async () => {
      clearInterval(closing)
      http2.close()
      webSockets?.close()
      // Ends the periodic check too; the error says that the server never listened.
      server.close(() => {})
      server.closeAllConnections()
      await app.close()
    },
  }
}

/**
 * Node's parser reads straight from a socket, and is paused while pipelined responses pile up. TLS still hands it what it has
 * decrypted, which is an error that resets the connection. Once anybody listens for data, the parser reads from the stream.
 */
function parseTlsAsStream(connection: Duplex): void {
  if (!(connection instanceof TLSSocket)) return
  const ignore = (): void => {}
  connection.on('data', ignore).off('data', ignore)
}

/** Bodies are read by the routes, whatever their content type says or whether there is one, as in etcd. */
function takeAnyBody(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  app.addHook('onRequest', (request, _reply, done) => {
    delete request.raw.headers['content-type']
    done()
  })
}

const isSafe = (method: string): boolean => method === 'GET' || method === 'HEAD'
const UNNAMED = 'The origin of this request is not listed in --cors.\n'

function addCors(app: FastifyInstance, origins: readonly string[]): void {
  const any = origins.includes('*')
  app.addHook('onRequest', (request, reply, done) => {
    const { origin } = request.headers
    const allowed = any ? '*' : origins.find(candidate => candidate === origin)
    if (allowed !== undefined) {
      // On the raw answer, so that streams have them too.
      reply.raw.setHeader('access-control-allow-origin', allowed)
      reply.raw.setHeader('access-control-allow-methods', 'POST, GET, OPTIONS, PUT, DELETE')
      reply.raw.setHeader('access-control-allow-headers', 'accept, content-type, authorization')
      allowKeyHeaders(request.url, reply.raw)
      if (!any) reply.raw.setHeader('vary', 'origin')
    }
    if (request.method === 'OPTIONS') void reply.code(200).send()
    // Some writes are sent without asking first, and the page only cannot read the answer. Keys have a guard of their own.
    else if (
      allowed === undefined &&
      !isSafe(request.method) &&
      !isAboutKeys(request.url) &&
      isFromElsewhere(request.headers)
    )
      void reply.code(403).type('text/plain; charset=utf-8').send(UNNAMED)
    else done()
  })
}

/** No route: the path is not served, or not with this method. */
function nobody(app: FastifyInstance, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const url = request.url.split('?', 1)[0]!
  const allowed = (['GET', 'POST'] as const).filter(method => app.hasRoute({ method, url }))
  if (!request.raw.complete) void reply.header('connection', 'close')
  if (allowed.length > 0) {
    void reply.header('allow', allowed.join(', '))
    return answer(reply, { ...wireError('unimplemented', 'Method Not Allowed'), http: 405 })
  }
  if (url.startsWith('/services/') && app.hasRoute({ method: 'GET', url: '/services' }))
    return refuseServicePath(reply)
  if (/^\/(v3|kvorum)\//.test(url)) return answer(reply, wireError('notFound', 'Not Found'))
  return reply.code(404).type('text/plain; charset=utf-8').send('404 page not found\n')
}

const answer = (reply: FastifyReply, error: WireError): FastifyReply =>
  reply
    .code(error.http)
    .type('application/json')
    .send(JSON.stringify(gatewayError(error)))
