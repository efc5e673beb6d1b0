import {
  CHECK_DEFAULTS,
  decodeInstance,
  encodeInstance,
  fromUtf8,
  hostPortIn,
  instanceProblem,
  prefixEnd,
  SERVICE_BOUNDS,
  SERVICE_NAME,
  SERVICE_WORD,
  serviceFolders,
  SERVICES,
  utf8,
  wholeCheck,
  withHealthOf,
  type ServiceInstance,
} from '@kvorum/model'
import { ERRORS, type pb } from '@kvorum/protocol'
import type { Command } from '../command.js'
import { hasCode } from '../follow/failures.js'
import { optionalCount, text } from '../flag.js'
import { printKeyValueFields } from '../format/printer.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { defineVerb, NO_FLAGS } from './verb.js'

const RANGE = 'etcdserverpb.KV/Range'
const PUT = 'etcdserverpb.KV/Put'
const TITLES = ['SERVICE', 'ID', 'ADDRESS', 'HEALTH', 'ZONE', 'WEIGHT', 'TAGS']

function rowOf({ key, value }: pb.KeyValue): string[][] {
  const name = fromUtf8(key)
  const [service = '', ...id] = (name.startsWith(SERVICES) ? name.slice(SERVICES.length) : name).split('/')
  const instance = decodeInstance(value)
  if (instance === null || id.length === 0) return []
  const { address, zone = '', weight = 1, tags = [] } = instance
  return [[service, id.join('/'), address, healthOf(instance), zone, String(weight), tags.join(' ')]]
}

function healthOf({ check, health }: ServiceInstance): string {
  if (check === undefined) return 'healthy'
  if (health === undefined) return 'unknown'
  return health.reason === undefined ? health.state : `${health.state}: ${health.reason}`
}

const rowsOf = ({ kvs }: pb.RangeResponse): string[][] => kvs.flatMap(rowOf)

const list = defineVerb({
  name: 'service list',
  usage: '[service] [flags]',
  summary: 'Lists the instances of all registered services, or of one.',
  details: `Simple output: ${TITLES.join(', ').toLowerCase()}.`,
  flags: NO_FLAGS,
  rest: { least: 0, most: 1 },
  prepare: ({ rest: [service] }) => accepted(service === undefined ? [SERVICES] : serviceFolders(service)),
  ask: async (connection, folders) => {
    const answers: pb.RangeResponse[] = []
    for (const folder of folders) {
      const key = utf8(folder)
      try {
        answers.push(await connection.call(RANGE, { key, range_end: prefixEnd(key)! }))
      } catch (error) {
        // As over HTTP, permission for one of the folders is enough.
        const isLastChance = folder === folders.at(-1) && answers.length === 0
        if (isLastChance || !hasCode(error, 'ERR_KV_PERMISSION_DENIED')) throw error
      }
    }
    const kvs = answers.flatMap(answer => answer.kvs)
    return { ...answers.at(-1)!, kvs, count: kvs.length }
  },
  simple: (out, response) => {
    for (const row of rowsOf(response)) out.line(row.join(', '))
  },
  fields: (out, { kvs }) => {
    for (const kv of kvs) printKeyValueFields(out, '', kv)
  },
  table: response => ({ head: TITLES, rows: rowsOf(response) }),
})

const bounded = (name: keyof typeof SERVICE_BOUNDS, argument: string, help: string) => {
  const [least, most] = SERVICE_BOUNDS[name]
  return optionalCount(argument, help, { least, most })
}

const REGISTER_FLAGS = {
  check: text('check', 'Health check: tcp, or the path for an HTTP GET such as /health. Default: none.'),
  interval: bounded(
    'interval',
    'seconds',
    `Time from one check to the next (default ${CHECK_DEFAULTS.interval}).`,
  ),
  'check-timeout': bounded('timeout', 'seconds', `Timeout of a check (default ${CHECK_DEFAULTS.timeout}).`),
  failures: bounded(
    'failures',
    'count',
    `Failed checks in a row that make it unhealthy (default ${CHECK_DEFAULTS.failures}).`,
  ),
  'deregister-after': bounded(
    'deregisterAfter',
    'seconds',
    'Remove it when it has been unhealthy for this long. Default: never.',
  ),
  weight: bounded('weight', 'weight', 'Its share of the clients (default 1).'),
  zone: text('name', 'Zone of the instance.'),
  tags: text('names', 'Tags, separated by commas.'),
} as const

type RegisterFlags = Readonly<Record<Exclude<keyof typeof REGISTER_FLAGS, CountName>, string>> &
  Readonly<Record<CountName, number | null>>
type CountName = 'interval' | 'check-timeout' | 'failures' | 'deregister-after' | 'weight'

function keyOf(service: string, id: string): Parsed<Uint8Array> {
  if (!SERVICE_NAME.test(service))
    return rejected(`"${service}" is not a valid service name: use lowercase letters, digits and hyphens`)
  if (!SERVICE_WORD.test(id))
    return rejected(
      `"${id}" is not an id: use 1 to 63 letters, digits, dots, colons, hyphens and underscores`,
    )
  return accepted(utf8(`${SERVICES}${service}/${id}`))
}

function checkIn(flags: RegisterFlags): Parsed<ServiceInstance['check']> {
  const given = {
    interval: flags.interval,
    timeout: flags['check-timeout'],
    failures: flags.failures,
    deregisterAfter: flags['deregister-after'],
  }
  const numbers = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== null))
  if (flags.check === '')
    return Object.keys(numbers).length === 0
      ? accepted(undefined)
      : rejected('--check is needed for the flags that configure the health check')
  if (flags.check === 'tcp') return accepted(wholeCheck({ kind: 'tcp', ...numbers }))
  return flags.check.startsWith('/')
    ? accepted(wholeCheck({ kind: 'http', path: flags.check, ...numbers }))
    : rejected(`--check must be tcp or a path such as /health, not "${flags.check}"`)
}

function explainExpiry(error: unknown): never {
  const isGone = error instanceof Error && error.message.includes(ERRORS.keyNotFound.text)
  throw isGone ? new Error('the instance has just expired or been removed, so it was not changed') : error
}

const register = defineVerb({
  name: 'service register',
  usage: '<service> <id> <host:port> [flags]',
  summary: 'Registers an instance of a service, or changes it.',
  details: 'A new instance is permanent. One that has a time to live keeps it.',
  flags: REGISTER_FLAGS,
  rest: { least: 3, most: 3 },
  prepare: ({ rest: [service = '', id = '', address = ''], flags }) => {
    const key = keyOf(service, id)
    if (!key.ok) return key
    if (hostPortIn(address) === null)
      return rejected(`"${address}" is not a host and a port, such as 10.0.0.7:8080`)
    const check = checkIn(flags)
    if (!check.ok) return check
    const tags = flags.tags.split(',').filter(tag => tag !== '')
    const instance: ServiceInstance = {
      address,
      ...(flags.weight !== null && { weight: flags.weight }),
      ...(flags.zone !== '' && { zone: flags.zone }),
      ...(tags.length > 0 && { tags }),
      ...(check.value !== undefined && { check: check.value }),
    }
    const problem = instanceProblem(instance)
    return problem === null ? accepted({ key: key.value, instance }) : rejected(problem)
  },
  ask: async (connection, { key, instance }, io) => {
    const [before] = (await connection.call(RANGE, { key })).kvs
    const next = withHealthOf(instance, before === undefined ? null : decodeInstance(before.value))
    const put = { key, value: encodeInstance(next) }
    if (before === undefined || before.lease === 0n) return connection.call(PUT, put)
    // Without its lease, the instance would stay after the program that renews it has ended.
    const answer = await connection.call(PUT, { ...put, ignore_lease: true }).catch(explainExpiry)
    io.say('The instance keeps its time to live. To make it permanent, deregister it first.')
    return answer
  },
  simple: (out, _, { key }) => out.line(`${fromUtf8(key).slice(SERVICES.length)} is registered`),
})

const deregister = defineVerb({
  name: 'service deregister',
  usage: '<service> <id>',
  summary: 'Removes an instance of a service.',
  flags: NO_FLAGS,
  rest: { least: 2, most: 2 },
  prepare: ({ rest: [service = '', id = ''] }) => keyOf(service, id),
  ask: async (connection, key) => {
    const answer = await connection.call('etcdserverpb.KV/DeleteRange', { key })
    if (answer.deleted === 0) throw new Error(`${fromUtf8(key).slice(SERVICES.length)} is not registered`)
    return answer
  },
  simple: (out, _, key) => out.line(`${fromUtf8(key).slice(SERVICES.length)} is removed`),
})

export const serviceCommands: readonly Command[] = [list, register, deregister]
