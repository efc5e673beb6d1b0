import { refuse, type LeaseId } from '@kvorum/model'
import { emptyAnswer, etagOf, revisionHeader, type Answer } from './answer.js'
import { changeKey } from './change.js'
import { conditionOf } from './conditions.js'
import { ETAG_HEADER, REVISION_HEADER, SESSION_HEADER } from './describedHeaders.js'
import { operation, type Exchange } from './operation.js'
import { problem, problemOf } from './problem.js'
import type { ValuesOf } from './shape.js'
import { TTL, withTtl } from './timeToLive.js'
import { unmet } from './value.js'

const QUERY = { ttl: TTL }

async function putKey(exchange: Exchange, { ttl }: ValuesOf<typeof QUERY>): Promise<Answer> {
  const { calls, key, body, request } = exchange
  if (key.length === 0) return problemOf(refuse('emptyKey').error)
  // Neither is kept, and without them the value would come to mean something else.
  for (const name of ['content-encoding', 'content-range'])
    if (request.headers[name] !== undefined)
      return problem('unsupportedMediaType', {
        detail: `Values are stored exactly as sent, so ${name} is not supported.`,
      })
  const condition = conditionOf(request.headers)
  const put = (lease: LeaseId) =>
    changeKey(calls, key, condition, { request_put: { key, value: body, lease } })
  const done = await withTtl(calls, ttl, put, ({ kind }) => kind === 'changed')
  if (!done.ok) return problemOf(done.error)
  if (done.value.kind === 'unmet') return unmet(done.value.found)
  const { existed, revision } = done.value
  return emptyAnswer(existed === false ? 201 : 204, {
    etag: etagOf(revision),
    ...revisionHeader({ revision }),
  })
}

export const PUT_KEY = operation({
  method: 'PUT',
  path: '/kv/{key}',
  name: 'putKey',
  summary: 'Write a key',
  query: QUERY,
  headers: {
    'If-Match': 'An ETag: writes only if it still matches. `*`: only if the key exists.',
    'If-None-Match': '`*`: writes only if the key does not exist.',
    ...SESSION_HEADER,
  },
  body: { description: 'The raw value.', content: { 'application/octet-stream': {} } },
  answers: {
    201: { description: 'The key was created.', headers: { ...ETAG_HEADER, ...REVISION_HEADER } },
    204: { description: 'The key was updated.', headers: { ...ETAG_HEADER, ...REVISION_HEADER } },
  },
  handle: putKey,
})
