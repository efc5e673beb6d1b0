import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { connectivityState, credentials } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { systemClock } from '#src/clock.js'
import { Endpoint } from '#src/endpoint.js'
import { until } from './fakeServer.js'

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
