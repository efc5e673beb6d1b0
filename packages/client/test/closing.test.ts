import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { connectivityState, credentials } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, KvorumClient, type SrvRecord } from '@kvorum/client'
import { systemClock } from '#src/clock.js'
import { Endpoint } from '#src/endpoint.js'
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
