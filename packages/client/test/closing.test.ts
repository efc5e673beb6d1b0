import { getEventListeners, once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connectivityState, credentials } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, KvorumClient, RawClient, type SrvRecord } from '@kvorum/client'
import { systemClock } from '#src/clock.js'
import { Endpoint } from '#src/endpoint.js'
import { Transport } from '#src/transport.js'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

/** A server that accepts connections and says nothing. */
async function muteServer(t: Test): Promise<{ readonly address: string; readonly sockets: Socket[] }> {
  const sockets: Socket[] = []
  const server = createServer(socket => sockets.push(socket.on('error', () => undefined).resume()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, sockets }
}

t.test('an endpoint that is closed while it connects does not connect again', async t => {
  const { address, sockets } = await muteServer(t)
  const endpoint = new Endpoint(address, credentials.createInsecure(), {}, systemClock)
  const ready = endpoint.ready(60_000)
  await until(() => sockets.length === 1, 'it connects')
  endpoint.close()
  t.equal(await ready, `${address}: closed`)
  t.equal(endpoint.client.getChannel().getConnectivityState(false), connectivityState.SHUTDOWN)
})

t.test('a closed client says so, and not that its servers are down', async t => {
  const server = await FakeServer.start(t)
  const client = new RawClient({ endpoints: server.endpoint })
  await client.ready()
  await client.close()
  const closed = { code: 'ERR_KV_CLOSED', retryable: false }
  await t.rejects(client.stream('etcdserverpb.Lease/LeaseKeepAlive'), closed)
  await t.rejects(client.ready(), closed)
})

t.test('closing a client ends its attempts to reach the addresses that members list', async t => {
  const { address, sockets } = await muteServer(t)
  const server = await FakeServer.start(t)
  const members = [{ ID: 1n, name: 'n', clientURLs: [`http://${address}`] }]
  server.unary('etcdserverpb.Cluster/MemberList', () => ({ members }))
  const closes = t.capture(Endpoint.prototype, 'close', Reflect.get(Endpoint.prototype, 'close'))
  const db = await connect({ endpoints: server.endpoint, discovery: { members: true } })
  await until(() => sockets.length === 1, 'it tries the listed address')
  await db.close()
  t.equal(closes.calls.length, 2, 'the given endpoint and the listed one')
})

t.test('a client that is closed while it connects does not ask DNS for other servers', async t => {
  const { address, sockets } = await muteServer(t)
  const record = { name: '127.0.0.1', port: Number(address.split(':')[1]), priority: 0, weight: 0 }
  const resolveSrv = t.captureFn(async (name: string): Promise<SrvRecord[]> =>
    name.includes('-ssl') ? [] : [record],
  )
  const clock = new ManualClock()
  const db = new KvorumClient({ discovery: { srv: 'example.com', resolveSrv }, clock })
  const first = t.rejects(db.ready())
  await until(() => sockets.length === 1, 'it connects')
  const second = t.rejects(db.ready())
  const lookups = resolveSrv.calls.length
  clock.advance(1_000)
  await db.close()
  await Promise.all([first, second])
  t.equal(resolveSrv.calls.length, lookups)
})

t.test('a watch that nobody reads lets go of everything when its signal is aborted', async t => {
  const server = await FakeServer.start(t)
  const events = [2, 3, 4].map(revision => ({ kv: { key: Buffer.from('k'), mod_revision: revision } }))
  server.duplex('etcdserverpb.Watch/Watch', stream => stream.write({ header: { revision: 4 }, events }))
  await using db = await connect({ endpoints: server.endpoint })
  const streams = t.capture(Transport.prototype, 'stream', Reflect.get(Transport.prototype, 'stream'))
  const stop = new AbortController()
  const batches = db.watch('k', { from: 2, queueMax: 1, signal: stop.signal }).batches()
  await batches.next()
  await nextTurn()
  stop.abort(new Error('enough'))
  const { closing } = streams.calls[0]!.receiver as Transport
  await until(() => getEventListeners(closing, 'abort').length === 0, 'the client forgets the watch')
  t.match(await batches.next(), { value: { revision: 3 } }, 'what was buffered is still delivered')
  await t.rejects(batches.next(), { message: 'enough' })
})
