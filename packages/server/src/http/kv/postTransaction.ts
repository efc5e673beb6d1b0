import { LIMITS, MalformedError, prefixRange, refuse, type LeaseId, type OpReply } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import { jsonAnswer, type Answer } from './answer.js'
import { transact } from './change.js'
import { conditionOf } from './conditions.js'
import { ENTRY, entryOf } from './entries.js'
import { jsonIn, mayBeMeant } from './jsonBody.js'
import { REVISION_HEADER, SESSION_HEADER } from './describedHeaders.js'
import { operation, type Exchange } from './operation.js'
import { problem, problemOf } from './problem.js'
import { rangeFields } from './reads.js'
import { withTtl } from './timeToLive.js'
import { TRANSACTION, type Compare, type Operation } from './transactionShape.js'

const RESULTS = {
  '=': pb.CompareCompareResult.EQUAL,
  '!=': pb.CompareCompareResult.NOT_EQUAL,
  '<': pb.CompareCompareResult.LESS,
  '>': pb.CompareCompareResult.GREATER,
} as const

function compareMessage(compare: Compare, at: number): Init<pb.Compare> {
  const { key, exists, revision, created, version, value, is } = compare
  const { CREATE, MOD, VERSION, VALUE } = pb.CompareCompareTarget
  const given = [exists, revision, created, version, value].filter(each => each !== null)
  if (given.length !== 1)
    throw new MalformedError(`if[${at}] needs exactly one of exists, revision, created, version and value`)
  if (exists !== null) {
    if (is !== '=') throw new MalformedError(`if[${at}].is cannot be used with exists`)
    return { key, target: CREATE, result: RESULTS[exists ? '!=' : '='], create_revision: 0 }
  }
  const result = RESULTS[is]
  if (revision !== null) return { key, result, target: MOD, mod_revision: revision }
  if (created !== null) return { key, result, target: CREATE, create_revision: created }
  return version === null ? { key, result, target: VALUE, value } : { key, result, target: VERSION, version }
}

/** Never the range of an empty key: that would be all keys. */
const keysOf = ({ key, prefix }: { readonly key: Uint8Array; readonly prefix: boolean }) =>
  prefix ? rangeFields(prefixRange(key)) : { key }

function operationMessage(wish: Operation, lease: LeaseId): Init<pb.RequestOp> {
  switch (wish.op) {
    case 'put':
      return { request_put: { key: wish.key, value: wish.value, lease } }
    case 'get':
      return { request_range: { ...keysOf(wish), limit: wish.limit } }
    case 'delete':
      return { request_delete_range: keysOf(wish) }
  }
}

function resultOf(reply: OpReply): object {
  switch (reply.kind) {
    case 'put':
      return { op: 'put' }
    case 'range':
      return { op: 'get', entries: reply.kvs.map(entryOf), more: reply.more }
    case 'delete':
      return { op: 'delete', deleted: reply.deleted }
    case 'txn':
      return { op: 'transaction' }
  }
}

const valueBytes = (replies: readonly OpReply[]): number =>
  replies
    .flatMap(reply => (reply.kind === 'range' ? reply.kvs : []))
    .reduce((sum, { key, value }) => sum + key.length + value.length, 0)

async function postTransaction(exchange: Exchange): Promise<Answer> {
  const { calls, request, body } = exchange
  if (!mayBeMeant(request)) return problem('unsupportedMediaType', { detail: PAGES_SAY_JSON })
  if (conditionOf(request.headers).kind !== 'none')
    throw new MalformedError(
      'If-Match and If-None-Match apply to one key: put the conditions of a transaction in "if"',
    )
  const wish = TRANSACTION.read(jsonIn(body), '')
  // May throw, so it comes before a lease is granted.
  const compare = wish.if.map(compareMessage)
  const commit = (lease: LeaseId) =>
    transact(calls, {
      compare,
      success: wish.do.map(each => operationMessage(each, lease)),
      failure: wish.else.map(each => operationMessage(each, lease)),
    })
  const done = await withTtl(calls, wish.ttl, commit, ({ responses }) =>
    responses.some(({ kind }) => kind === 'put'),
  )
  if (!done.ok) return problemOf(done.error)
  const { succeeded, responses, revision } = done.value
  if (valueBytes(responses) > LIMITS.httpJsonBytesMax)
    return problemOf(refuse('responseTooLarge', { outcome: 'applied' }).error)
  return jsonAnswer({ revision }, { succeeded, results: responses.map(resultOf) })
}

const PAGES_SAY_JSON = 'Web pages must send a transaction as application/json.'

const EXAMPLE = `{
  "if": [{ "key": "greeting", "exists": false }],
  "do": [{ "op": "put", "key": "greeting", "value": "hello" }],
  "else": [{ "op": "get", "key": "greeting" }]
}`

export const POST_TRANSACTION = operation({
  method: 'POST',
  path: '/kv',
  name: 'postTransaction',
  summary: 'Run several operations atomically, depending on conditions',
  query: {},
  headers: SESSION_HEADER,
  body: {
    description: 'The transaction.',
    content: { 'application/json': TRANSACTION.schema },
    example: EXAMPLE,
  },
  answers: {
    200: {
      description: 'The result. `succeeded` is true if `do` ran, and false if `else` ran.',
      headers: REVISION_HEADER,
      content: {
        'application/json': {
          type: 'object',
          properties: {
            revision: { type: 'integer' },
            succeeded: { type: 'boolean' },
            results: {
              type: 'array',
              items: {
                type: 'object',
                properties: {
                  op: { type: 'string', enum: ['put', 'get', 'delete'] },
                  entries: { type: 'array', items: ENTRY },
                  more: { type: 'boolean' },
                  deleted: { type: 'integer' },
                },
                required: ['op'],
              },
            },
          },
          required: ['revision', 'succeeded', 'results'],
        },
      },
    },
  },
  handle: postTransaction,
})
