import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { diagnose } from '#src/diagnosis/diagnose.js'

const causeAt = (endpoint: string): Promise<string> =>
  diagnose({ endpoints: [endpoint], tls: null, dialTimeoutMs: 2000 })

/** The address of a server that reacts like this to the first bytes it gets. */
async function serving(t: Test, react: (socket: Socket, first: Buffer) => void): Promise<string> {
  const server = createServer(socket => {
    socket.on('error', () => undefined).once('data', (first: Buffer) => react(socket, first))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('a port that hangs up on clients, as a peer port does, is not said to use TLS', async t => {
  const address = await serving(t, socket => socket.end())
  for (const scheme of ['http', 'https'])
    t.match(await causeAt(`${scheme}://${address}`), /or this is its peer port/)
})

t.test('a server without TLS that hangs up on a handshake is not said to want a certificate', async t => {
  const settings = Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0)
  const address = await serving(t, (socket, first) => socket.end(first.includes('HTTP/2.0') ? settings : ''))
  t.match(await causeAt(`https://${address}`), `it does not use TLS; use http://${address}`)
})

t.test('an impossible port is named with its endpoint', async t => {
  t.match(await causeAt('127.0.0.1:99999'), '(127.0.0.1:99999: this is not a valid host and port)')
})
