import { inspect } from 'node:util'
import { status } from '@grpc/grpc-js'
import t from 'tap'
import { compare, connect, json, KvorumError, systemClock, type ConnectOptions } from '@kvorum/client'
import { RPCS } from '@kvorum/protocol'
import { FakeServer } from './fakeServer.js'

/** Each argument of each call, and each of its fields, is replaced in turn with a value of every other type. */

const VALUES: readonly unknown[] = [undefined, null, 5, 'x', true, {}, [], () => undefined, 1n]

const UNIMPLEMENTED = { code: status.UNIMPLEMENTED, details: 'unknown service' }

/** The valid arguments of a method, by its name. */
type Calls = Readonly<Record<string, readonly unknown[]>>

const call = { timeoutMs: 60_000, retry: { attemptsMax: 1, initialMs: 5, maxMs: 5 } }
const instance = { address: 'a:1', metadata: {}, weight: 1, zone: 'z', tags: ['t'] }
const check = { kind: 'http', path: '/', status: 200, interval: 5, timeout: 1, failures: 2 }

const KEYSPACE: Calls = {
  namespace: ['n'],
  put: ['k', 'v', { lease: 5n, prevKv: true, keepValue: false, keepLease: false, ...call }],
  get: ['k', { revision: 1, serializable: true, maxAgeMs: 4 }],
  range: [
    { start: 'a', end: 'b' },
    { limit: 1, order: 'ascending', sortBy: 'key', minModRevision: 1 },
  ],
  count: [{ prefix: 'a' }, {}],
  entries: ['k', { pageSize: 4, keysOnly: true }],
  delete: [{ all: true }, { prevKv: true }],
  txn: [{ compares: [compare.mod('k', '=', 1)], success: [] }, {}],
  watch: ['k', { from: 1, prevKv: true, only: 'put', progress: true, queueMax: 4 }],
  lease: [5, { id: 1n }],
  revokeLease: [1n, {}],
  leaseTimes: [1n, { keys: true }],
  lock: ['l', { ttl: 5, value: 'v' }],
  semaphore: ['l', 2, {}],
  campaign: ['l', 'v', { ttl: 5 }],
  leader: ['l'],
  leaders: ['l', {}],
  barrier: ['b'],
  changeStream: ['c', { prefix: 'p' }, { begin: 'now', ttl: 5 }],
  queue: ['q', { ttl: 5 }],
  transact: [async () => undefined, {}],
  view: ['k', {}],
  register: ['s', instance, { id: 'i', ttl: 5, check }],
  instances: ['s', {}],
}

const clusterCalls = (endpoint: string): Calls => ({
  members: [{ serializable: true }],
  addMember: [['http://a:1'], { learner: true }],
  removeMember: [1n, {}],
  updateMember: [1n, ['http://a:1'], {}],
  promoteMember: [1n, {}],
  compact: [1, { physical: true }],
  leases: [{}],
  alarms: [{}],
  disarm: [{ memberId: 1n, kind: 'noSpace' }, {}],
  snapshot: [{}],
  revisionAt: [new Date(0), {}],
  moveLeader: [endpoint, 1n, {}],
  status: [endpoint, {}],
  hashKv: [endpoint, { revision: 1 }],
  defragment: [endpoint, {}],
})

const TYPED_VALUES: Calls = {
  put: ['k', 1, {}],
  get: ['k', {}],
  update: ['k', () => null, {}],
  create: ['k', 1, {}],
  range: ['k', {}],
  entries: ['k', {}],
  view: ['k', {}],
}

const USERS: Calls = {
  add: ['a', { password: 'p', roles: ['r'] }],
  rolesOf: ['a', {}],
  remove: ['a'],
  setPassword: ['a', 'p'],
  grant: ['a', 'r'],
  revoke: ['a', 'r'],
  addRole: ['r'],
  role: ['r'],
  removeRole: ['r'],
  allow: ['r', 'read', 'k'],
  forbid: ['r', 'k'],
}

const typeOf = (value: unknown): string =>
  value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value

const hasFields = (value: unknown): value is Readonly<Record<string, unknown>> =>
  Array.isArray(value) || (typeOf(value) === 'object' && Object.getPrototypeOf(value) === Object.prototype)

/** Copies of `whole` in which one field, at any depth, has another type. */
function* spoiled(whole: unknown): Generator<unknown> {
  if (!hasFields(whole)) return
  for (const [name, field] of Object.entries(whole))
    for (const wrong of [...VALUES.filter(value => typeOf(value) !== typeOf(field)), ...spoiled(field)])
      yield Object.assign(Array.isArray(whole) ? [...whole] : { ...whole }, { [name]: wrong })
}

interface Made {
  readonly next?: () => Promise<unknown>
  readonly started?: Promise<unknown>
}

/** The calls that threw something other than a KvorumError. */
async function untypedFailures(target: object, calls: Calls): Promise<string[]> {
  const failures: string[] = []
  for (const [name, valid] of Object.entries(calls))
    for (const given of spoiled(valid))
      try {
        const made = Reflect.apply(Reflect.get(target, name), target, given as unknown[]) as Made
        await (made.next?.() ?? made.started ?? made)
      } catch (error) {
        if (!(error instanceof KvorumError))
          failures.push(`${name} ${inspect(given, { depth: 4 })}: ${String(error)}`)
      }
  return failures
}

t.test('an argument of the wrong type never causes an untyped error', async t => {
  const server = await FakeServer.start(t)
  // Whatever is sent fails at once, so that no recipe waits.
  for (const { name } of RPCS) {
    server.unary(name, () => UNIMPLEMENTED)
    server.duplex(name, stream => void stream.emit('error', UNIMPLEMENTED))
  }
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  t.same(await untypedFailures(db, KEYSPACE), [])
  t.same(await untypedFailures(db, clusterCalls(server.endpoint)), [])
  t.same(await untypedFailures(db.values(json()), TYPED_VALUES), [])
  t.same(await untypedFailures(db.users, USERS), [])
  t.same(await untypedFailures(db.txn(), { if: [compare.exists('k')], commit: [{}] }), [])
  t.same(await untypedFailures(db.queue('q'), { add: ['v', {}], take: [{}] }), [])
  t.same(await untypedFailures(db.barrier('b'), { hold: [{ ttl: 5 }], passed: [{}] }), [])
  t.same(await untypedFailures({ json }, { json: [String] }), [])
})

t.test('nor does an option of connect', async t => {
  const { endpoint } = await FakeServer.start(t)
  const options = {
    endpoints: endpoint,
    ...call,
    inFlightMax: 5,
    pipelining: true,
    clock: systemClock,
    channelOptions: {},
  }
  const open = async (given: ConnectOptions): Promise<void> => (await connect(given)).close()
  t.same(await untypedFailures({ open }, { open: [options] }), [])
})
