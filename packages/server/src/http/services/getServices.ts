import {
  decodeInstance,
  fromUtf8,
  isHealthy,
  LIMITS,
  MalformedError,
  prefixRange,
  SERVICES,
  successor,
  utf8,
  type KeyValue,
} from '@kvorum/model'
import { isLast, type RangePage } from '../../rpc/rangePages.js'
import { jsonAnswer, type Answer } from '../kv/answer.js'
import { QUERY as KEY_QUERY } from '../kv/getQuery.js'
import { PAGE } from '../kv/listPage.js'
import { REVISION_HEADER } from '../kv/describedHeaders.js'
import { operation, type Exchange } from '../kv/operation.js'
import { problemOf } from '../kv/problem.js'
import { rangeFields } from '../kv/reads.js'
import { described, flag, optional, type ValuesOf } from '../kv/shape.js'
import { seenAnswer, streamService, waitForService } from './changes.js'
import { look } from './instances.js'
import { SHOWN, word } from './shapes.js'

interface Counts {
  healthy: number
  instances: number
}

async function getServices({ calls }: Exchange): Promise<Answer> {
  const { start, end } = prefixRange(utf8(SERVICES))
  const services = new Map<string, Counts>()
  let revision = 0
  for (let from = start; ;) {
    const message = { ...rangeFields({ start: from, end }), revision, limit: 0 }
    const page = await calls.run<RangePage>(PAGE, message)
    if (!page.ok) return problemOf(page.error)
    const { header, kvs, next } = page.value
    if (revision === 0) revision = header.revision
    for (const kv of kvs) count(services, kv)
    const last = kvs.at(-1)
    if (isLast(next) || last === undefined || services.size > LIMITS.servicesMax) break
    from = successor(last.key)
  }
  const list = [...services].slice(0, LIMITS.servicesMax).map(([name, counts]) => ({ name, ...counts }))
  return jsonAnswer({ revision }, { services: list })
}

function count(services: Map<string, Counts>, { key, value }: KeyValue): void {
  const [name, id] = fromUtf8(key.subarray(SERVICES.length)).split('/', 2)
  const instance = decodeInstance(value)
  if (id === undefined || instance === null) return
  const counts = services.get(name!) ?? { healthy: 0, instances: 0 }
  counts.instances++
  if (isHealthy(instance)) counts.healthy++
  services.set(name!, counts)
}

const integer = { type: 'integer' }

export const GET_SERVICES = operation({
  method: 'GET',
  path: '/services',
  name: 'getServices',
  summary: 'List the registered services',
  query: {},
  headers: {},
  answers: {
    200: {
      description: 'The name of each service, with its total and healthy instance counts.',
      headers: REVISION_HEADER,
      content: {
        'application/json': {
          type: 'object',
          properties: {
            revision: integer,
            services: {
              type: 'array',
              items: {
                type: 'object',
                properties: { name: { type: 'string' }, healthy: integer, instances: integer },
                required: ['name', 'healthy', 'instances'],
              },
            },
          },
          required: ['revision', 'services'],
        },
      },
    },
  },
  handle: getServices,
})

const QUERY = {
  all: described(flag, 'Includes instances that are not healthy.'),
  zone: described(optional(word, null), 'Only instances in this zone.'),
  tag: described(optional(word, null), 'Only instances with this tag.'),
  wait: KEY_QUERY.wait,
  after: described(
    KEY_QUERY.after,
    'With `wait`: reports changes after this revision. By default, only new changes are reported.',
  ),
  watch: described(flag, 'Streams the list of instances, at the start and after every change.'),
}

async function getService(exchange: Exchange, query: ValuesOf<typeof QUERY>): Promise<Answer | null> {
  const { calls, path, request } = exchange
  const { all, zone, tag, wait, after, watch } = query
  const wish = { service: path.service!, all, zone, tag }
  if (wish.service === '')
    throw new MalformedError('the service name is missing: GET /services without a slash lists all services')
  if (watch && wait !== null)
    throw new MalformedError('?wait is for one response, and ?watch for a stream: use only one of them')
  if (after !== null && wait === null) throw new MalformedError('?after can only be used with ?wait')
  if (watch && request.method === 'HEAD') throw new MalformedError('?watch cannot be used with HEAD: use GET')
  if (watch) return streamService(exchange, wish)
  if (wait !== null) return waitForService(exchange, wish, { after, seconds: wait })
  const seen = await look(calls, wish)
  return seen.ok ? seenAnswer(seen.value) : problemOf(seen.error)
}

export const GET_SERVICE = operation({
  method: 'GET',
  path: '/services/{service}',
  name: 'getService',
  summary: 'List the healthy instances of a service, or wait for changes, or stream them',
  query: QUERY,
  headers: {},
  answers: {
    200: {
      description: 'The instances. With `watch`, an event stream in which each event has the full list.',
      headers: REVISION_HEADER,
      content: {
        'application/json': {
          type: 'object',
          properties: { revision: integer, instances: { type: 'array', items: SHOWN } },
          required: ['revision', 'instances'],
        },
        'text/event-stream': { type: 'string' },
      },
    },
    204: { description: 'With `wait`: nothing has changed.', headers: REVISION_HEADER },
  },
  handle: getService,
})
