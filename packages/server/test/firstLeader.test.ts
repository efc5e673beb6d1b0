import t from 'tap'
import { SILENT } from '#src/logging.js'
import { FakeNode } from './fakeNode.js'
import { dial, running, until, type Running } from './harness.js'

/** What an HTTP/2 client says first, with its empty SETTINGS. */
const HELLO = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
])

/** A member that has just started, and knows no leader. */
async function starting(...flags: string[]): Promise<{ node: FakeNode; server: Running }> {
  const node = new FakeNode()
  node.leader = 0n
  return { node, server: await running(flags, { createNode: () => Promise.resolve(node) }) }
}

async function greet(port: number) {
  const wire = await dial(port)
  wire.socket.write(HELLO)
  return wire
}

t.test('a gRPC client is greeted once a leader is known, and HTTP is answered before', async t => {
  const { node, server } = await starting('--wait-cluster-ready-timeout=1h')
  await using _ = server
  const wire = await greet(server.port)
  t.equal((await fetch(`${server.url}/health`)).status, 503)
  t.equal(wire.heard(), '')
  node.leader = node.self
  await until(() => wire.heard().length >= 9, 'settings')
  t.equal(wire.heard().charCodeAt(3), 4, 'the first frame is SETTINGS')
  node.leader = 0n
  const later = await greet(server.port)
  await until(() => later.heard().length >= 9, 'settings without a leader, as there has been one')
  for (const { socket } of [wire, later]) socket.destroy()
})

t.test('without a leader it is greeted after the time that the flag says', async t => {
  for (const flag of ['--wait-cluster-ready-timeout=0s', '--experimental-wait-cluster-ready-timeout=30ms']) {
    const { server } = await starting(flag)
    await using _ = server
    const wire = await greet(server.port)
    await until(() => wire.heard().length >= 9, `settings with ${flag}`)
    t.equal(wire.heard().charCodeAt(3), 4, flag)
    wire.socket.destroy()
  }
})

t.test('whoever waits when the server stops is cut off', async t => {
  const { server } = await starting('--wait-cluster-ready-timeout=1h')
  const wire = await greet(server.port)
  await fetch(`${server.url}/health`)
  await server[Symbol.asyncDispose]()
  await until(wire.closed, 'the end of the connection')
  t.equal(wire.heard(), '')
})

t.test('the warning that there is no leader gives the reason', async t => {
  const node = new FakeNode()
  node.leader = 0n
  const warnings: object[] = []
  const logger = { ...SILENT, warn: (facts: object) => void warnings.push(facts) }
  await using _ = await running(['--wait-cluster-ready-timeout=30ms'], {
    createNode: () => Promise.resolve(node),
    logger,
  })
  await until(() => warnings.some(facts => 'waitedMs' in facts), 'the warning')
  t.same(
    warnings.find(facts => 'waitedMs' in facts),
    { waitedMs: 30, reason: 'no leader is known' },
  )
})
