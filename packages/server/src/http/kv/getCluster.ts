import type { Result } from '@kvorum/model'
import type { JsonRecord } from '@kvorum/protocol'
import { REGISTRY, type AnyUnary } from '../../rpc/registry.js'
import { JSON_TYPE, type Answer } from './answer.js'
import { operation, type Exchange } from './operation.js'
import { problemOf } from './problem.js'
import { described, optional, whole } from './shape.js'
import { EVENTS_MAX } from '../../overview/overview.js'

const unary = (name: string): AnyUnary => REGISTRY.find(rpc => rpc.name === name) as AnyUnary

/** The same JSON, through the same rings, as for clients over gRPC. */
async function toldBy({ calls }: Exchange, name: string, message: object): Promise<Answer> {
  const told: Result<{ readonly json: string }> = await calls.run(unary(name), message)
  if (!told.ok) return problemOf(told.error)
  return { status: 200, headers: { 'content-type': JSON_TYPE }, body: told.value.json }
}

const json = (description: string, properties: JsonRecord) => ({
  200: { description, content: { 'application/json': { type: 'object', properties } } },
})

export const GET_CLUSTER = operation({
  method: 'GET',
  path: '/cluster',
  name: 'getCluster',
  summary: 'Get the current members, shards and alarms',
  query: {},
  headers: {},
  answers: json('The state that each member reports. With authentication on, only root can read it.', {
    cluster: { type: 'string' },
    members: { type: 'array', items: { type: 'object' } },
    shards: { type: 'array', items: { type: 'object' } },
    alarms: { type: 'array', items: { type: 'object' } },
  }),
  handle: exchange => toldBy(exchange, 'kvorum.v1.Report/Cluster', {}),
})

export const GET_EVENTS = operation({
  method: 'GET',
  path: '/cluster/events',
  name: 'getEvents',
  summary: 'Get recent member events',
  query: {
    limit: described(
      optional(whole(1, EVENTS_MAX), 100),
      'How many of the newest events to return per member.',
    ),
  },
  headers: {},
  answers: json('The events, oldest first. With authentication on, only root can read them.', {
    events: { type: 'array', items: { type: 'object' } },
    silent: { type: 'array', items: { type: 'string' }, description: 'Members that did not respond.' },
  }),
  handle: (exchange, { limit }) => toldBy(exchange, 'kvorum.v1.Report/Events', { limit }),
})
