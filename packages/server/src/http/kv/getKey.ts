import { refuse } from '@kvorum/model'
import type { Answer } from './answer.js'
import { bytes } from './bytes.js'
import { conditionOf } from './conditions.js'
import { ENTRY, EVENT } from './entries.js'
import { waitForKey, waitForPrefix } from './longPoll.js'
import { kindOf, QUERY, type Query } from './getQuery.js'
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
    cursor: { type: 'string', description: 'There is more: send it as `cursor`.' },
  },
  required: ['revision'],
}

export const GET_KEY = operation({
  method: 'GET',
  path: '/kv/{key}',
  name: 'getKey',
  summary: 'Read a key, or all below a prefix; wait for changes, or follow them',
  query: QUERY,
  headers: {
    'If-None-Match': 'An ETag: status 304 if the value is still that one.',
    'If-Match': 'An ETag: status 412 if the value is another one.',
    'Last-Event-ID': 'With `watch`: goes on behind this event. Browsers send it by themselves.',
  },
  answers: {
    200: {
      description: 'The value, byte by byte; with `prefix` JSON; with `watch` events.',
      content: {
        'text/plain': { type: 'string' },
        'application/octet-stream': {},
        'application/json': PAGE,
        'text/event-stream': { type: 'string' },
      },
    },
    204: { description: 'With `wait`: nothing has changed.' },
    304: { description: 'The value is still that of `If-None-Match`.' },
  },
  handle: getKey,
})
