import { refuse } from '@kvorum/model'
import type { Answer } from './answer.js'
import { bytes } from './bytes.js'
import { conditionOf } from './conditions.js'
import { ENTRY, EVENT } from './entries.js'
import { waitForKey, waitForPrefix } from './longPoll.js'
import { kindOf, QUERY, type Query } from './getQuery.js'
import { KEY_HEADERS, REVISION_HEADER } from './describedHeaders.js'
import { operation, type Exchange } from './operation.js'
import { readPage } from './listPage.js'
import { problemOf } from './problem.js'
import { readKey } from './reads.js'
import { streamEvents } from './streamEvents.js'
import { valueUnder } from './value.js'

async function getKey(exchange: Exchange, query: Query): Promise<Answer | null> {
  const { calls, key, request } = exchange
  const { prefix, after, rev } = query
  const kind = kindOf(query, request.url ?? '')
  if (key.length === 0 && !prefix) return problemOf(refuse('emptyKey').error)
  if (kind === 'watch') return streamEvents(exchange, prefix, after)
  if (kind === 'wait') {
    const wait = { after, seconds: query.wait! }
    return prefix ? waitForPrefix(exchange, wait) : waitForKey(exchange, wait)
  }
  if (kind === 'prefix')
    return readPage(calls, {
      prefix: key,
      keysOnly: query.keys,
      limit: query.limit,
      revision: rev ?? 0,
      maxAgeMs: query.maxAge,
      cursor: query.cursor,
    })
  const condition = conditionOf(request.headers)
  const found = await readKey(calls, key, rev ?? 0, query.maxAge)
  return found.ok ? valueUnder(condition, found.value) : problemOf(found.error)
}

const PAGE = {
  type: 'object',
  properties: {
    revision: { type: 'integer' },
    entries: { type: 'array', items: ENTRY },
    keys: { type: 'array', items: bytes.schema },
    events: { type: 'array', items: EVENT },
    cursor: {
      type: 'string',
      description: 'Present if there are more pages. Send it as `cursor` to get the next one.',
    },
  },
  required: ['revision'],
}

export const GET_KEY = operation({
  method: 'GET',
  path: '/kv/{key}',
  name: 'getKey',
  summary: 'Read a key or all keys with a prefix, or wait for changes, or stream them',
  query: QUERY,
  headers: {
    'If-None-Match': 'An ETag: status 304 if it still matches.',
    'If-Match': 'An ETag: status 412 if it does not match.',
    'Last-Event-ID': 'With `watch`: resumes after this event. Browsers send it automatically.',
  },
  answers: {
    200: {
      description: 'The raw value. With `prefix`, JSON. With `watch`, an event stream.',
      headers: { ...KEY_HEADERS, ...REVISION_HEADER },
      content: {
        'text/plain': { type: 'string' },
        'application/octet-stream': {},
        'application/json': PAGE,
        'text/event-stream': { type: 'string' },
      },
    },
    204: { description: 'With `wait`: nothing has changed.', headers: REVISION_HEADER },
    304: {
      description: 'The ETag still matches `If-None-Match`.',
      headers: { ...KEY_HEADERS, ...REVISION_HEADER },
    },
  },
  handle: getKey,
})
