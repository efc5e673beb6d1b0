import { CHECK_DEFAULTS, HTTP_DEFAULTS, LIMITS, SERVICE_BOUNDS, SERVICE_WORD } from '@kvorum/model'
import type { JsonRecord } from '@kvorum/protocol'
import { described, list, optional, record, tagged, text, whole, type Shape } from '../kv/shape.js'

const number = (name: keyof typeof SERVICE_BOUNDS, otherwise: number, description: string) => {
  const [least, most] = SERVICE_BOUNDS[name]
  return described(optional(whole(least, most), otherwise), description)
}

export const word = text(SERVICE_WORD, '1 to 63 letters, digits, dots, colons, hyphens and underscores')

const { interval, timeout, failures, deregisterAfter } = CHECK_DEFAULTS
const EVERY = {
  interval: number('interval', interval, 'Seconds from one check to the next.'),
  timeout: number('timeout', timeout, 'Seconds after which a check without an answer has failed.'),
  failures: number('failures', failures, 'Failed checks in a row that make it unhealthy.'),
  deregisterAfter: number(
    'deregisterAfter',
    deregisterAfter,
    'Seconds after which an unhealthy instance is removed; 0: never.',
  ),
}

const CHECK = tagged('kind', {
  http: record({
    path: described(
      optional(text(/^\//, 'a path that begins with a slash'), HTTP_DEFAULTS.path),
      'GET of this path.',
    ),
    status: number('status', HTTP_DEFAULTS.status, 'The expected status; 0: any from 200 to 299.'),
    ...EVERY,
  }),
  tcp: record(EVERY),
})

const anything: Shape<unknown> = { schema: {}, optional: true, read: found => found }

/** What is sent to register an instance. */
export const INSTANCE = record({
  address: described(text(/./, 'a host and a port, such as 10.0.0.7:8080'), 'Host and port.'),
  weight: number('weight', 1, 'Its share of the clients; 0: only if there is no other.'),
  zone: described(optional(word, undefined), 'Where it is: clients can ask for those in their zone.'),
  tags: described(optional(list(word), []), `At most ${LIMITS.serviceTagsMax}.`),
  metadata: described(anything, 'Any JSON value.'),
  check: described(optional(CHECK, undefined), 'What the cluster does to see whether it lives.'),
})

export const EXAMPLE = `{
  "address": "10.0.0.7:8080",
  "zone": "a",
  "check": { "kind": "http", "path": "/health" }
}`

const { properties } = INSTANCE.schema as { readonly properties: JsonRecord }

/** The same as it is shown. */
export const SHOWN: JsonRecord = {
  type: 'object',
  properties: {
    id: { type: 'string' },
    ...properties,
    health: { type: 'string', enum: ['healthy', 'unhealthy', 'unknown'] },
    since: { type: 'string', format: 'date-time', description: 'Since when it is unhealthy.' },
    reason: { type: 'string', description: 'Why it is unhealthy.' },
  },
  required: ['id', 'address', 'weight', 'health'],
}
