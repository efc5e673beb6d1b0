import assert from 'node:assert'
import { Metadata, status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, KvorumClient, KvorumError, type ConnectOptions } from '@kvorum/client'
import { codec, ERRORS, OUTCOME_HEADER, type InProcessCalls } from '@kvorum/protocol'
import { Leadership } from '#src/recipes/election.js'
import { again } from '#src/recipes/place.js'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const PUT = 'etcdserverpb.KV/Put'
const LOST = { code: status.UNAVAILABLE, details: 'connection dropped' }
const UNSENT = { code: status.UNAVAILABLE, details: 'No connection established' }
const LEASE_LOST = new KvorumError('ERR_KV_LEASE_LOST', 'the lease has expired')

interface Rig {
  readonly server: FakeServer
  readonly db: KvorumClient
}

async function start(t: Test, options: Partial<ConnectOptions> = {}): Promise<Rig> {
  const server = await FakeServer.start(t)
  server.unary('kvorum.v1.Sessions/Open', () => ({ session: 2n ** 63n + 9n, lease: 5n, ttl: 60 }))
  const db = await connect({ endpoints: server.endpoint, ...options })
  t.teardown(() => db.close())
  return { server, db }
}

const rejection = (promise: Promise<unknown>): Promise<unknown> => promise.catch((error: unknown) => error)

/** Returns a signal that is aborted when the call reaches the server. */
function abortedOnArrival(
  server: FakeServer,
  name: typeof PUT | 'etcdserverpb.KV/Range',
  reason: Error,
): AbortSignal {
  const controller = new AbortController()
  server.unary(name, () => (controller.abort(reason), 'silence'))
  return controller.signal
}

for (const exactlyOnce of [true, false]) {
  t.test(`a write in flight when its lease is lost may be applied (exactlyOnce: ${exactlyOnce})`, async t => {
    const { server, db } = await start(t, { exactlyOnce })
    const signal = abortedOnArrival(server, PUT, LEASE_LOST)
    const error = await rejection(db.put('k', 'v', { signal }))
    t.match(error, { code: 'ERR_KV_LEASE_LOST', outcome: 'unknown', retryable: false })
    t.equal((error as Error).cause, LEASE_LOST)
    t.equal(await rejection(db.put('k', 'v', { signal })), LEASE_LOST, 'this one was never sent')
  })
}

t.test("aborted reads, and reasons of the program's own, are passed on unchanged", async t => {
  const { server, db } = await start(t)
  const reading = abortedOnArrival(server, 'etcdserverpb.KV/Range', LEASE_LOST)
  t.equal(await rejection(db.get('k', { signal: reading })), LEASE_LOST)
  const own = new Error('enough')
  t.equal(await rejection(db.put('k', 'v', { signal: abortedOnArrival(server, PUT, own) })), own)
})

t.test('a recipe that repeats a write remembers that an earlier attempt may have been applied', async t => {
  const { server, db } = await start(t, { exactlyOnce: false, retry: { attemptsMax: 1 } })
  const answers = [LOST]
  server.unary(PUT, () => answers.shift() ?? UNSENT)
  const write = (): Promise<unknown> => again(db, () => db.put('k', 'v'), undefined)
  await t.rejects(write(), { code: 'ERR_KV_NOT_CONNECTED', outcome: 'unknown', retryable: false })
  await t.rejects(write(), { code: 'ERR_KV_NOT_CONNECTED', outcome: 'notApplied', retryable: true })
})

t.test('it also remembers that if it is aborted before the next attempt', async t => {
  const { server, db } = await start(t, { exactlyOnce: false })
  server.unary(PUT, () => LOST)
  const controller = new AbortController()
  const write = (): Promise<unknown> => db.put('k', 'v').finally(() => controller.abort(LEASE_LOST))
  await t.rejects(again(db, write, controller.signal), { code: 'ERR_KV_LEASE_LOST', outcome: 'unknown' })
})

t.test('a leader that loses its place between two attempts may have proclaimed', async t => {
  const { server, db } = await start(t, { exactlyOnce: false })
  const answers = [LOST]
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 60 }))
  server.unary('etcdserverpb.KV/Txn', () => answers.shift() ?? { succeeded: false })
  const leadership = new Leadership(db, Buffer.from('e/7'), 3, await db.lease(60))
  await t.rejects(leadership.proclaim('v'), { code: 'ERR_KV_LOCK_LOST', outcome: 'unknown' })
  await t.rejects(leadership.proclaim('v'), { code: 'ERR_KV_LOCK_LOST', outcome: 'notApplied' })
})

t.test('a write that is answered just before the client closes is not reported as notApplied', async t => {
  const calls: InProcessCalls = {
    unary: (_path, _request, _fields, answered) => {
      setImmediate(() => {
        answered(codec('etcdserverpb.PutResponse').encode({ header: { revision: 2 } }))
        void db.close()
      })
      return () => undefined
    },
    stream: () => assert.fail('no stream is needed'),
  }
  const db = new KvorumClient({ endpoints: 'own', exactlyOnce: false }, new Map([['own', () => calls]]))
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_CLOSED', outcome: 'unknown' })
})

t.test('a write that waits to be retried when the client closes was not applied', async t => {
  const clock = new ManualClock()
  const { server, db } = await start(t, { exactlyOnce: false, clock })
  server.unary(PUT, () => UNSENT)
  const put = rejection(db.put('k', 'v'))
  await until(() => clock.pending === 1, 'it waits')
  await db.close()
  t.match(await put, { code: 'ERR_KV_CLOSED', outcome: 'notApplied' })
})

t.test('a write whose response is larger than the client takes was applied', async t => {
  const { server, db } = await start(t, { channelOptions: { 'grpc.max_receive_message_length': 1_000 } })
  const kv = { key: Buffer.from('k'), value: Buffer.alloc(2_000) }
  server.unary(PUT, () => ({ prev_kv: kv }))
  server.unary('etcdserverpb.KV/Range', () => ({ kvs: [kv] }))
  const tooLarge = { code: 'ERR_KV_RESPONSE_TOO_LARGE', retryable: false }
  await t.rejects(db.put('k', 'v', { prevKv: true }), { outcome: 'applied', ...tooLarge })
  t.equal(server.count(PUT), 1)
  await t.rejects(db.get('k'), { outcome: 'notApplied', ...tooLarge })
})

t.test('a write whose response the server could not keep is not advised to read in pages', async t => {
  const { server, db } = await start(t, { exactlyOnce: false })
  const metadata = new Metadata()
  metadata.set(OUTCOME_HEADER, 'applied')
  const refusal = { code: status.RESOURCE_EXHAUSTED, details: ERRORS.responseTooLarge.text, metadata }
  server.unary(PUT, () => refusal)
  server.unary('etcdserverpb.KV/Range', () => refusal)
  const code = 'ERR_KV_RESPONSE_TOO_LARGE'
  await t.rejects(db.put('k', 'v'), { code, outcome: 'applied', message: /but the write was applied/ })
  await t.rejects(db.get('k'), { code, message: /read it in pages/ })
})

t.test('a server that refuses a request in the same words has not applied it', async t => {
  const { db } = await start(t)
  await t.rejects(db.put('k', Buffer.alloc(5 * 2 ** 20)), {
    code: 'ERR_KV_REQUEST_TOO_LARGE',
    message: /^Received message larger than max/,
    outcome: 'notApplied',
  })
})

t.test('etcd may have applied the write that ran out of space, and recipes do not repeat it', async t => {
  const { server, db } = await start(t, { exactlyOnce: false })
  server.unary(PUT, () => ({
    code: status.RESOURCE_EXHAUSTED,
    details: 'etcdserver: mvcc: database space exceeded',
  }))
  await t.rejects(
    again(db, () => db.put('k', 'v'), undefined),
    { code: 'ERR_KV_NO_SPACE', outcome: 'unknown' },
  )
  t.equal(server.count(PUT), 1)
})
