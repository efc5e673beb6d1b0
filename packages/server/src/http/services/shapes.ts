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
  timeout: number('timeout', timeout, 'Seconds to wait for a response before a check fails.'),
  failures: number('failures', failures, 'Failed checks in a row that make the instance unhealthy.'),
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
      'The path that the check requests with GET.',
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
  weight: number('weight', 1, 'Its relative share of clients. 0 means use it only as a last resort.'),
  zone: described(optional(word, undefined), 'The zone it runs in. Clients can filter by zone.'),
  tags: described(optional(list(word), []), `At most ${LIMITS.serviceTagsMax}.`),
  metadata: described(anything, 'Any JSON value.'),
  check: described(optional(CHECK, undefined), 'The health check that the cluster runs.'),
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
    since: { type: 'string', format: 'date-time', description: 'When it became unhealthy.' },
    reason: { type: 'string', description: 'Why it is unhealthy.' },
  },
  required: ['id', 'address', 'weight', 'health'],
}
