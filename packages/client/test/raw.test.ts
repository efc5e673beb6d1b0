import t from 'tap'
import { KvorumError, RawClient } from '@kvorum/client'
import { FakeServer } from './fakeServer.js'

const RANGE = 'etcdserverpb.KV/Range'
const PUT = 'etcdserverpb.KV/Put'
const ALARM = 'etcdserverpb.Maintenance/Alarm'
const WATCH = 'etcdserverpb.Watch/Watch'

t.test('messages as the server sent them, headers and all', async t => {
  const server = await FakeServer.start(t)
  const header = { cluster_id: 2n ** 64n - 1n, member_id: 7n, revision: 9, raft_term: 3 }
  server.unary(RANGE, request => ({ header, count: request.limit }))
  const raw = new RawClient({ endpoints: server.endpoint })
  t.teardown(() => raw.close())
  await raw.ready()
  t.match(await raw.call(RANGE, { key: Buffer.from('k'), limit: 5 }), { header, count: 5 })
})

t.test('reads are repeated, writes of unknown outcome are not', async t => {
  const server = await FakeServer.start(t)
  const raw = new RawClient({ endpoints: server.endpoint })
  t.teardown(() => raw.close())
  const failure = { code: 14, details: 'etcdserver: leader changed' }
  server.unary(RANGE, () => (server.count(RANGE) < 3 ? failure : { count: 1 }))
  t.match(await raw.call(RANGE, {}), { count: 1 })
  t.equal(server.count(RANGE), 3)
  server.unary(PUT, () => failure)
  await t.rejects(raw.call(PUT, {}), { name: 'KvorumError', indeterminate: true })
  t.equal(server.count(PUT), 1)
})

t.test('listing alarms is a read, and changing them is a write', async t => {
  const servers = [await FakeServer.start(t), await FakeServer.start(t)]
  let calls = 0
  for (const server of servers) server.unary(ALARM, () => (++calls === 1 ? 'silence' : {}))
  const endpoints = servers.map(({ endpoint }) => endpoint)
  const raw = new RawClient({ endpoints, attemptTimeoutMs: 200 })
  t.teardown(() => raw.close())
  for (const request of [{ action: 0 }, {}]) {
    calls = 0
    await t.resolves(raw.call(ALARM, request))
  }
  for (const server of servers)
    server.unary(ALARM, () => ({ code: 14, details: 'etcdserver: leader changed' }))
  for (const action of [1, 2])
    await t.rejects(raw.call(ALARM, { action }), { name: 'KvorumError', indeterminate: true })
})

t.test('an only server has the whole time to list alarms', async t => {
  const server = await FakeServer.start(t)
  server.unary(ALARM, () => 'silence')
  const raw = new RawClient({ endpoints: server.endpoint, attemptTimeoutMs: 1 })
  t.teardown(() => raw.close())
  await raw.ready()
  await t.rejects(raw.call(ALARM, {}, { timeoutMs: 1_000 }), {
    code: 'ERR_KV_DEADLINE_EXCEEDED',
    indeterminate: false,
  })
  t.equal(server.count(ALARM), 1)
})

t.test('a stream carries requests and responses; a lost server is a KvorumError', async t => {
  const server = await FakeServer.start(t)
  server.duplex(WATCH, stream => {
    stream.on('data', request => stream.write({ watch_id: request.create_request?.watch_id ?? 0n }))
  })
  const raw = new RawClient({ endpoints: [server.endpoint] })
  t.teardown(() => raw.close())
  const stream = await raw.stream(WATCH)
  stream.send({ create_request: { watch_id: 5n } })
  const ids: bigint[] = []
  let failure: unknown
  try {
    for await (const { watch_id } of stream) {
      ids.push(watch_id)
      server.cut()
    }
  } catch (error) {
    failure = error
  }
  t.strictSame(ids, [5n])
  t.ok(failure instanceof KvorumError && failure.retryable, 'another stream may do better')
})

t.test('a message that does not fit is not sent', async t => {
  const server = await FakeServer.start(t)
  const raw = new RawClient({ endpoints: server.endpoint })
  t.teardown(() => raw.close())
  const key = Buffer.from('k')
  const rows: readonly (readonly [object, RegExp])[] = [
    [{ key, rangeEnd: key }, /has no field "rangeEnd"/],
    [{ key: 'k' }, /DeleteRangeRequest.key must be a Uint8Array/],
    [{ key, prev_kv: 1 }, /prev_kv must be true or false/],
  ]
  for (const [request, message] of rows)
    t.throws(() => raw.call('etcdserverpb.KV/DeleteRange', request), {
      code: 'ERR_KV_INVALID_ARGUMENT',
      message,
    })
  const txn = { success: [{ request_delete_range: { key, end: key } }] }
  t.throws(() => raw.call('etcdserverpb.KV/Txn', txn), { message: /DeleteRangeRequest has no field "end"/ })
  t.same(server.calls, [])
})

t.test('what it cannot do it says', async t => {
  t.throws(() => new RawClient({ endpoints: [] }), { code: 'ERR_KV_INVALID_ARGUMENT' })
  const server = await FakeServer.start(t)
  const raw = new RawClient({ endpoints: server.endpoint })
  t.throws(() => raw.call('etcdserverpb.Maintenance/Hash', {}), {
    message: /does not support the method etcdserverpb.Maintenance\/Hash/,
  })
  await raw.close()
  await t.rejects(raw.call(RANGE, {}), { code: 'ERR_KV_CLOSED' })
})
