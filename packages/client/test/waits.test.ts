import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, KvorumClient, KvorumError, type ConnectOptions, type KvorumErrorCode } from '@kvorum/client'
import { Attempts } from '#src/attempts.js'
import { Endpoint } from '#src/endpoint.js'
import { settingsOf } from '#src/options.js'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const AUTHENTICATE = 'etcdserverpb.Auth/Authenticate'
const PUT = 'etcdserverpb.KV/Put'
/** Longer than any test may take. */
const HOUR_MS = 3_600_000

interface Rig {
  readonly server: FakeServer
  readonly db: KvorumClient
  readonly clock: ManualClock
}

async function start(t: Test, options: Partial<ConnectOptions>): Promise<Rig> {
  const server = await FakeServer.start(t)
  const clock = new ManualClock()
  // Neither an attempt's timeout nor a ping ends a wait.
  const patient = { attemptTimeoutMs: HOUR_MS, channelOptions: { 'grpc.keepalive_time_ms': HOUR_MS } }
  const db = await connect({ endpoints: server.endpoint, clock, ...patient, ...options })
  t.teardown(() => db.close())
  return { server, db, clock }
}

/** The server never answers the request for a token. */
async function withoutToken(t: Test): Promise<Rig> {
  const rig = await start(t, { auth: { username: 'ann', password: 'hers' }, exactlyOnce: false })
  rig.server.unary(AUTHENTICATE, () => 'silence')
  return rig
}

const tokenAsked = (server: FakeServer): Promise<void> =>
  until(() => server.count(AUTHENTICATE) === 1, 'the client asks for a token')

/** Its value or its error. Fails instead of hanging. */
async function ended(promise: Promise<unknown>): Promise<unknown> {
  const results: unknown[] = []
  void promise.catch((error: unknown) => error).then(result => results.push(result))
  await until(() => results.length > 0, 'it ends')
  return results[0]
}

t.test('the timeout of a call covers the wait for a token', async t => {
  const { server, db, clock } = await withoutToken(t)
  const calls = [db.put('k', 'v', { timeoutMs: 100 }), db.status(server.endpoint, { timeoutMs: 100 })]
  const errors = Promise.all(calls.map(ended))
  await tokenAsked(server)
  clock.advance(100)
  const late = { code: 'ERR_KV_DEADLINE_EXCEEDED', outcome: 'notApplied', retryable: true }
  t.match(await errors, [late, late])
  t.equal(server.count(PUT), 0)
})

t.test('servers that do not take the connection share the timeout of a call', async t => {
  const servers = await Promise.all([1, 2, 3].map(() => FakeServer.start(t)))
  const clock = new ManualClock()
  const waits: number[] = []
  t.capture(Endpoint.prototype, 'ready', async (ms: number) => {
    waits.push(ms)
    clock.advance(ms)
    return 'no connection'
  })
  const endpoints = servers.map(({ endpoint }) => endpoint)
  const db = new KvorumClient({ endpoints, clock, connectTimeoutMs: 200 })
  t.teardown(() => db.close())
  await t.rejects(db.get('k', { timeoutMs: 300 }), { code: 'ERR_KV_NOT_CONNECTED' })
  t.same(waits, [200, 100, 0])
})

/** The address of a server whose connections never get ready. */
async function mute(t: Test): Promise<string> {
  const sockets: Socket[] = []
  const server = createServer(socket => sockets.push(socket.on('error', () => {}))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('a server that does not take the connection does not keep a call from one that does', async t => {
  const server = await FakeServer.start(t)
  server.unary(PUT, () => ({}))
  const endpoints = [server.endpoint, await mute(t)]
  for (const each of [endpoints, endpoints.toReversed()]) {
    const patient = { connectTimeoutMs: HOUR_MS, timeoutMs: HOUR_MS, exactlyOnce: false }
    const db = new KvorumClient({ endpoints: each, ...patient })
    t.teardown(() => db.close())
    await ended(db.put('k', 'v'))
  }
  t.equal(server.count(PUT), 2)
})

t.test('a watch ends at once while it waits for a token', async t => {
  const { server, db } = await withoutToken(t)
  const controller = new AbortController()
  const [closed, aborted] = [db.watch('k'), db.watch('k', { signal: controller.signal })]
  await tokenAsked(server)
  await ended(closed.close())
  await t.rejects(closed.started, { code: 'ERR_KV_CLOSED' })
  controller.abort(new Error('enough'))
  t.equal(await ended(aborted.batches().next()), controller.signal.reason)
})

t.test('the signal of a snapshot ends its wait for a token', async t => {
  const { server, db } = await withoutToken(t)
  const controller = new AbortController()
  const piece = db.snapshot({ signal: controller.signal }).next()
  await tokenAsked(server)
  controller.abort(new Error('enough'))
  t.equal(await ended(piece), controller.signal.reason)
})

t.test('a watch that is aborted while it opens leaves no stream on the server', async t => {
  const { server, db } = await start(t, {})
  const WATCH = 'etcdserverpb.Watch/Watch'
  let open = 0
  server.duplex(WATCH, stream => {
    open++
    stream.on('cancelled', () => open--)
  })
  server.unary(PUT, () => ({ header: { revision: 2 } }))
  await db.put('k', 'v')
  const controller = new AbortController()
  const watch = db.watch('k', { signal: controller.signal })
  controller.abort(new Error('enough'))
  t.equal(await ended(watch.batches().next()), controller.signal.reason)
  // The server gets the calls of one connection in order.
  await db.put('k', 'v')
  await until(() => open === 0, 'the stream to end')
  t.equal(open, 0)
})

t.test('closing the client gives up the request for a token', async t => {
  const { server, db, clock } = await withoutToken(t)
  server.unary(AUTHENTICATE, () => (server.count(AUTHENTICATE) === 1 ? { token: 'first' } : 'silence'))
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 60 }))
  server.duplex('etcdserverpb.Lease/LeaseKeepAlive', stream => {
    stream.emit('error', { code: status.UNAUTHENTICATED, details: 'etcdserver: invalid auth token' })
  })
  await db.lease(60)
  const pass = async (): Promise<void> => clock.advance(1)
  await until(() => server.count(AUTHENTICATE) === 2, 'the renewals need another token', undefined, pass)
  t.equal(await ended(db.close()), undefined)
})

t.test('the signal of a write ends the pause before it is sent again', async t => {
  const { server, db, clock } = await start(t, { exactlyOnce: true })
  server.unary('kvorum.v1.Sessions/Open', () => ({ session: 2n ** 63n + 9n, lease: 5n, ttl: 60 }))
  server.unary(PUT, () => ({ code: status.UNAVAILABLE, details: 'connection dropped' }))
  const controller = new AbortController()
  const put = db.put('k', 'v', { signal: controller.signal })
  await until(() => server.count(PUT) === 1 && clock.pending === 1, 'it pauses')
  controller.abort(new KvorumError('ERR_KV_LEASE_LOST', 'the lease has expired'))
  t.match(await ended(put), { code: 'ERR_KV_LEASE_LOST', outcome: 'unknown' })
  t.equal(server.count(PUT), 1)
})

t.test('a read that keeps timing out gets longer attempts, so that a large one can finish', async t => {
  const clock = new ManualClock()
  const attempts = new Attempts(settingsOf({ endpoints: '127.0.0.1:1', clock }), { timeoutMs: HOUR_MS })
  const after = async (code: KvorumErrorCode): Promise<number> => {
    const paused = attempts.pauseOrThrow(
      new KvorumError(code, 'failed', { retryable: true }),
      new AbortController().signal,
    )
    clock.advance(10_000)
    await paused
    return attempts.timeoutMs('read')
  }
  t.equal(attempts.timeoutMs('read'), 4_000)
  t.equal(await after('ERR_KV_DEADLINE_EXCEEDED'), 4_000, 'one server may be hanging')
  t.equal(await after('ERR_KV_UNAVAILABLE'), 4_000, 'other failures do not count')
  t.equal(await after('ERR_KV_DEADLINE_EXCEEDED'), 8_000)
  t.equal(await after('ERR_KV_DEADLINE_EXCEEDED'), 16_000)
})

t.test('transact does not run its function if the signal is already aborted', async t => {
  const { db } = await start(t, {})
  const signal = AbortSignal.abort(new Error('enough'))
  t.equal(await ended(db.transact(async () => t.fail('it ran'), { signal })), signal.reason)
})
