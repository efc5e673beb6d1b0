import { MalformedError, prefixRange, refuse } from '@kvorum/model'
import { emptyAnswer, jsonAnswer, revisionHeader, type Answer } from './answer.js'
import { changeKey } from './change.js'
import { conditionOf } from './conditions.js'
import { REVISION_HEADER, SESSION_HEADER } from './describedHeaders.js'
import { operation, type Exchange } from './operation.js'
import { problemOf } from './problem.js'
import { rangeFields } from './reads.js'
import { described, flag, type ValuesOf } from './shape.js'
import { missing, unmet } from './value.js'

const QUERY = {
  prefix: described(flag, 'Deletes all keys with this prefix. An empty prefix deletes every key.'),
}

async function deleteKey(exchange: Exchange, { prefix }: ValuesOf<typeof QUERY>): Promise<Answer> {
  const { calls, key, request } = exchange
  const condition = conditionOf(request.headers)
  if (prefix) {
    if (condition.kind !== 'none')
      throw new MalformedError(
        'If-Match and If-None-Match apply to one key, so they cannot be used with ?prefix',
      )
    return deleteAll(exchange)
  }
  if (key.length === 0) return problemOf(refuse('emptyKey').error)
  const done = await changeKey(calls, key, condition, { request_delete_range: { key } })
  if (!done.ok) return problemOf(done.error)
  if (done.value.kind === 'unmet') return unmet(done.value.found)
  const { reply, revision } = done.value
  const isDeleted = reply.kind === 'delete' && reply.deleted > 0
  return isDeleted ? emptyAnswer(204, revisionHeader({ revision })) : missing(revision)
}

async function deleteAll({ calls, key }: Exchange): Promise<Answer> {
  const answer = await calls.ask('etcdserverpb.KV/DeleteRange', rangeFields(prefixRange(key)))
  if (!answer.ok) return problemOf(answer.error)
  const { reply, header } = answer.value
  const deleted = reply.kind === 'op' && reply.op.kind === 'delete' ? reply.op.deleted : 0
  return jsonAnswer(header, { deleted })
}

export const DELETE_KEY = operation({
  method: 'DELETE',
  path: '/kv/{key}',
  name: 'deleteKey',
  summary: 'Delete a key, or all keys with a prefix',
  query: QUERY,
  headers: {
    'If-Match': 'An ETag: deletes the key only if its ETag still matches.',
    'If-None-Match': 'An ETag: deletes the key only if its ETag is another.',
    ...SESSION_HEADER,
  },
  answers: {
    200: {
      description: 'With `prefix`: how many keys were deleted.',
      headers: REVISION_HEADER,
      content: {
        'application/json': {
          type: 'object',
          properties: { revision: { type: 'integer' }, deleted: { type: 'integer' } },
          required: ['revision', 'deleted'],
        },
      },
    },
    204: { description: 'The key was deleted.', headers: REVISION_HEADER },
  },
  handle: deleteKey,
})
