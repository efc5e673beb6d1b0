import type { ServerResponse } from 'node:http'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { MalformedError, ok, refuse, type KvError, type Result } from '@kvorum/model'
import type { Edge } from '../../edge/edge.js'
import { readBody } from '../body.js'
import { whenClosed } from '../closed.js'
import { recipientOf } from '../recipient.js'
import type { Answer } from './answer.js'
import { callsOf } from './calls.js'
import { DELETE_KEY } from './deleteKey.js'
import { forEventSource } from './eventStream.js'
import { GET_CLUSTER, GET_EVENTS } from './getCluster.js'
import { GET_KEY } from './getKey.js'
import { KEY_PATH, keyIn } from './key.js'
import { Listeners } from './listeners.js'
import { Logins } from './logins.js'
import type { Exchange, Operation } from './operation.js'
import { POST_TRANSACTION } from './postTransaction.js'
import { problem, problemOf } from './problem.js'
import { PUT_KEY } from './putKey.js'
import { record } from './shape.js'
import { SERVICE_OPERATIONS } from '../services/operations.js'

export const OPERATIONS: readonly Operation[] = [
  GET_KEY,
  PUT_KEY,
  DELETE_KEY,
  POST_TRANSACTION,
  GET_CLUSTER,
  GET_EVENTS,
  ...SERVICE_OPERATIONS,
]

const routeOf = ({ path }: Operation): string =>
  path === '/kv/{key}' ? KEY_PATH : path.replaceAll(/\{(\w+)\}/g, ':$1')

/** What the operations of all requests share. */
interface Shared {
  readonly edge: Edge
  readonly logins: Logins
  readonly listeners: Listeners
}

/**
 * Keys and values for people and their programs, beside the gateway:
 *
 *   request --> key, query, body --> operation --> calls --> the rings of all clients
 *   reply   <------- answer or problem <---+
 */
export function addKeys(app: FastifyInstance, edge: Edge): void {
  const shared = { edge, logins: new Logins(edge), listeners: new Listeners() }
  const urls = new Set(OPERATIONS.map(routeOf))
  for (const url of urls) {
    const served = OPERATIONS.filter(operation => routeOf(operation) === url)
    for (const operation of served)
      app.route({
        method: operation.method,
        url,
        handler: (request, reply) => respond(shared, operation, request, reply),
      })
    addRefusal(app, url, served)
  }
}

/** For all other methods. */
function addRefusal(app: FastifyInstance, url: string, served: readonly Operation[]): void {
  const methods: string[] = served.map(({ method }) => method)
  if (methods.includes('GET')) methods.push('HEAD')
  const detail = url.startsWith('/services') ? SERVICE_PLACES : PLACES
  app.route({
    method: ['GET', 'HEAD', 'PUT', 'DELETE', 'POST', 'PATCH'].filter(method => !methods.includes(method)),
    url,
    handler: (_request, reply) =>
      send(reply, problem('methodNotAllowed', { headers: { allow: methods.join(', ') }, detail })),
  })
}

const SERVICE_PLACES =
  'Services are at /services, the instances of a service at /services/<name>, and a single instance at /services/<name>/<id>.'
const PLACES =
  'Read a key with GET /kv/<key>, write it with PUT, list keys with GET /kv/?prefix, and send transactions with POST /kv.'

async function respond(
  shared: Shared,
  operation: Operation,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const answer = await answerOf(shared, operation, request, reply).catch((error: unknown) => {
    if (error instanceof MalformedError) return problem('malformed', { detail: error.message })
    shared.edge.logger.error({ operation: operation.name, error: String(error) }, 'a request failed')
    return problemOf(refuse('internal', { outcome: 'unknown' }).error)
  })
  if (answer === null) return reply
  shared.edge.metrics.calls.sent(answer.body.length)
  if (!request.raw.complete) void reply.header('connection', 'close')
  return send(reply, answer)
}

/** A refusal from in front of the routes. */
export const refuseKeys = (reply: FastifyReply, error: KvError): FastifyReply => send(reply, problemOf(error))

/** For a path below /services that no route takes. */
export const refuseServicePath = (reply: FastifyReply): FastifyReply =>
  send(reply, problem('notFound', { detail: SERVICE_PLACES }))

function send(reply: FastifyReply, answer: Answer): FastifyReply {
  const { status, headers, body } = forEventSource(reply.request.headers, answer)
  return reply
    .code(status)
    .headers({ 'x-content-type-options': 'nosniff', 'cache-control': 'no-store', ...headers })
    .send(body === '' ? undefined : body)
}

async function answerOf(
  { edge, logins, listeners }: Shared,
  operation: Operation,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<Answer | null> {
  const { raw } = request
  const signal = whenGone(reply.raw)
  const query = record(operation.query).read(request.query, '?')
  const key = operation.path === '/kv/{key}' ? keyIn(request.originalUrl) : Buffer.alloc(0)
  const body = await bodyOf(edge, operation, request, signal)
  if (!body.ok) return problemOf(body.error)
  edge.metrics.calls.received(body.value.length)
  const exchange: Exchange = {
    edge,
    calls: callsOf(edge, logins, raw, signal, staysOpen(request)),
    request: raw,
    listeners,
    signal,
    key,
    path: request.params as Exchange['path'],
    body: body.value,
    takeOver: () => {
      reply.hijack()
      return reply.raw
    },
  }
  return operation.handle(exchange, query)
}

/** A long poll or an event stream. */
const staysOpen = ({ query }: FastifyRequest): boolean =>
  'wait' in (query as object) || 'watch' in (query as object)

function whenGone(response: ServerResponse): AbortSignal {
  const gone = new AbortController()
  whenClosed(response, () => gone.abort())
  return gone.signal
}

const bodyOf = (
  edge: Edge,
  { body }: Operation,
  { raw }: FastifyRequest,
  closed: AbortSignal,
): Promise<Result<Buffer>> =>
  body === undefined ? Promise.resolve(ok(Buffer.alloc(0))) : readBody(edge, raw, recipientOf(closed))
