import {
  decodeInstance,
  encodeInstance,
  hostPortIn,
  instanceProblem,
  LIMITS,
  MalformedError,
  refuse,
  SERVICE_NAME,
  SERVICE_WORD,
  SERVICES,
  utf8,
  withHealthOf,
  type LeaseId,
  type Result,
  type ServiceInstance,
} from '@kvorum/model'
import { askNode } from '../../rpc/forward.js'
import { REGISTRY, type AnyUnary } from '../../rpc/registry.js'
import { emptyAnswer, revisionHeader, type Answer } from '../kv/answer.js'
import type { Calls } from '../kv/calls.js'
import { changeKey, type Changed, type Unchanged } from '../kv/change.js'
import { conditionOf, holds, type Condition } from '../kv/conditions.js'
import { jsonIn, mayBeMeant } from '../kv/jsonBody.js'
import { REVISION_HEADER, SESSION_HEADER } from '../kv/describedHeaders.js'
import { operation, type Exchange } from '../kv/operation.js'
import { problem, problemOf } from '../kv/problem.js'
import { readKey, type Found } from '../kv/reads.js'
import { described, type ValuesOf } from '../kv/shape.js'
import { TTL, withTtl } from '../kv/timeToLive.js'
import { EXAMPLE, INSTANCE } from './shapes.js'

const PATH = '/services/{service}/{id}'

function keyOf({ path: { service = '', id = '' } }: Exchange): Uint8Array {
  if (!SERVICE_NAME.test(service))
    throw new MalformedError(
      'the name of a service must be 1 to 63 lowercase letters, digits and hyphens, like a DNS label',
    )
  if (!SERVICE_WORD.test(id))
    throw new MalformedError(
      'the id of an instance must be 1 to 63 letters, digits, dots, colons, hyphens and underscores',
    )
  return utf8(`${SERVICES}${service}/${id}`)
}

function instanceIn(body: Buffer): ServiceInstance {
  const { zone, check, metadata, ...given } = INSTANCE.read(jsonIn(body), '')
  const instance: ServiceInstance = {
    ...given,
    ...(zone !== undefined && { zone }),
    ...(check !== undefined && { check }),
    ...(metadata !== undefined && { metadata }),
  }
  if (hostPortIn(instance.address) === null)
    throw new MalformedError('address must be a host and a port, such as 10.0.0.7:8080')
  const wrong = instanceProblem(instance)
  if (wrong !== null) throw new MalformedError(wrong)
  if (encodeInstance(instance).length > LIMITS.serviceBytesMax)
    throw new MalformedError(
      `an instance can be at most ${LIMITS.serviceBytesMax} bytes: make its metadata smaller`,
    )
  return instance
}

/** Only `*`: the answers about services carry no ETags that a client could send back. */
function conditionIn({ request }: Exchange): Condition {
  const condition = conditionOf(request.headers)
  if (condition.kind === 'oneOf' || condition.kind === 'noneOf')
    throw new MalformedError('an instance has no ETag, so If-Match and If-None-Match can only be *')
  return condition
}

const unmet = ({ path: { service, id } }: Exchange, found: Found): Answer =>
  problem('preconditionFailed', {
    detail: `The service ${service} ${found.kv === null ? 'has no' : 'already has a'} registered instance ${id}.`,
    headers: revisionHeader(found),
  })

const QUERY = {
  ttl: described(
    TTL,
    'Seconds after which the instance is removed unless it sends a heartbeat (POST) or registers again.',
  ),
}

async function putInstance(exchange: Exchange, { ttl }: ValuesOf<typeof QUERY>): Promise<Answer> {
  const { calls } = exchange
  const key = keyOf(exchange)
  const instance = instanceIn(exchange.body)
  const wanted = conditionIn(exchange)
  const put = (lease: LeaseId) => write(calls, key, instance, lease, wanted)
  const done = await withTtl(calls, ttl, put, ({ kind }) => kind === 'changed')
  if (!done.ok) return problemOf(done.error)
  if (done.value.kind === 'unmet') return unmet(exchange, done.value.found)
  return emptyAnswer(done.value.existed === false ? 201 : 204, revisionHeader(done.value))
}

/** Somebody may write it at the same time, such as the member that checks it. */
const ATTEMPTS = 5

/** Keeps what checks have found out, so that an instance that is registered again is not gone for a moment. */
async function write(
  calls: Calls,
  key: Uint8Array,
  instance: ServiceInstance,
  lease: LeaseId,
  wanted: Condition,
): Promise<Result<Changed | Unchanged>> {
  const meta = await calls.meta()
  if (!meta.ok) return meta
  // A session would answer every further attempt with the result of the first.
  const attempts = meta.value.session === '' ? ATTEMPTS : 1
  for (let attempt = 1; attempt <= attempts; attempt++) {
    const found = await readKey(calls, key)
    // Who may write it and not read it writes it as it is.
    if (!found.ok && found.error.code !== 'permissionDenied') return found
    const kv = found.ok ? found.value.kv : null
    const value = encodeInstance(withHealthOf(instance, kv === null ? null : decodeInstance(kv.value)))
    const isLast = !found.ok || attempt === attempts || !holds(wanted, kv?.mod ?? null)
    const condition = isLast ? wanted : stillSo(found.value)
    const done = await changeKey(calls, key, condition, { request_put: { key, value, lease } })
    if (!done.ok) return done
    if (done.value.kind === 'changed' || (isLast && wanted.kind !== 'none')) return done
  }
  // The last attempt has no condition, so this is what the session kept of another write.
  return refuse('malformed', { detail: 'the sequence number in Kvorum-Session was used for another write' })
}

const stillSo = ({ kv }: Found): Condition =>
  kv === null ? { kind: 'absent' } : { kind: 'oneOf', revisions: [kv.mod] }

export const PUT_INSTANCE = operation({
  method: 'PUT',
  path: PATH,
  name: 'registerInstance',
  summary: 'Register an instance of a service, or update it',
  query: QUERY,
  headers: {
    'If-Match': '`*`: writes only if the instance is registered.',
    'If-None-Match': '`*`: writes only if the instance is not registered.',
    ...SESSION_HEADER,
  },
  body: {
    description: 'The instance.',
    content: { 'application/json': INSTANCE.schema },
    example: EXAMPLE,
  },
  answers: {
    201: { description: 'The instance was registered.', headers: REVISION_HEADER },
    204: { description: 'The instance was updated.', headers: REVISION_HEADER },
  },
  handle: putInstance,
})

const missing = ({ path: { service, id } }: Exchange, revision: number): Answer =>
  problem('notFound', {
    detail: `The service ${service} has no registered instance ${id}.`,
    headers: revisionHeader({ revision }),
  })

async function deleteInstance(exchange: Exchange): Promise<Answer> {
  const key = keyOf(exchange)
  const done = await changeKey(exchange.calls, key, conditionIn(exchange), { request_delete_range: { key } })
  if (!done.ok) return problemOf(done.error)
  if (done.value.kind === 'unmet') return unmet(exchange, done.value.found)
  const { reply, revision } = done.value
  const isDeleted = reply.kind === 'delete' && reply.deleted > 0
  return isDeleted ? emptyAnswer(204, revisionHeader({ revision })) : missing(exchange, revision)
}

export const DELETE_INSTANCE = operation({
  method: 'DELETE',
  path: PATH,
  name: 'deregisterInstance',
  summary: 'Remove an instance of a service',
  query: {},
  headers: {
    'If-Match': '`*`: status 412 instead of 404 if the instance is not registered.',
    ...SESSION_HEADER,
  },
  answers: { 204: { description: 'The instance was removed.', headers: REVISION_HEADER } },
  handle: deleteInstance,
})

const KEEP_ALIVE = 'etcdserverpb.Lease/LeaseKeepAlive'

/** One renewal; clients of the API send them in a stream. */
const RENEW: AnyUnary = {
  ...REGISTRY.find(rpc => rpc.name === KEEP_ALIVE)!,
  kind: 'unary',
  handle: (edge, message, call) =>
    askNode(edge, KEEP_ALIVE, message as never, call, (_, request) => request, null),
} as AnyUnary

async function renewInstance(exchange: Exchange): Promise<Answer> {
  const { calls, request } = exchange
  if (!mayBeMeant(request))
    return problem('unsupportedMediaType', {
      detail: 'Web pages must send a heartbeat as application/json.',
    })
  if (conditionOf(request.headers).kind !== 'none')
    throw new MalformedError('If-Match and If-None-Match cannot be used with a heartbeat')
  const found = await readKey(calls, keyOf(exchange))
  if (!found.ok) return problemOf(found.error)
  const { kv, revision } = found.value
  if (kv === null) return missing(exchange, revision)
  if (kv.lease === 0n)
    throw new MalformedError('the instance was registered without ?ttl, and needs no heartbeat')
  const renewed = await calls.run<{ readonly reply: { readonly ttl?: number } }>(RENEW, { ID: kv.lease })
  if (!renewed.ok) return problemOf(renewed.error)
  const isOver = (renewed.value.reply.ttl ?? 0) <= 0
  return isOver ? missing(exchange, revision) : emptyAnswer(204, revisionHeader({ revision }))
}

export const POST_HEARTBEAT = operation({
  method: 'POST',
  path: PATH,
  name: 'renewInstance',
  summary: 'Send a heartbeat for an instance with a time to live',
  query: {},
  headers: {},
  answers: { 204: { description: 'The time to live was restarted.', headers: REVISION_HEADER } },
  handle: renewInstance,
})
