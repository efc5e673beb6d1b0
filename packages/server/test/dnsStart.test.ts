import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createClusterNode, SILENT, startServer, type RunningServer, type ServerParts } from '@kvorum/server'
import { nameOfAddress } from '#src/dns/names.js'
import { sourceOf } from '#src/dns/source.js'
import type { Edge } from '#src/edge/edge.js'
import { dnsMembers } from '#src/founding/dnsMembers.js'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'

/** Members that find each other in DNS. */
t.setTimeout(120_000)

const USUAL = ['--listen-client-urls=http://127.0.0.1:0', '--election-timeout=100', '--heartbeat-interval=20']

const DEAF = { send: () => {}, queuedBytes: () => 0, setPeers: () => {}, close: async () => {} }

/** As the DNS server of a member lists peers that have IP addresses. */
const namesOf = (ports: readonly number[], address = '127.0.0.1') => ({
  lookUp: () => Promise.resolve([address]),
  services: (record: string) =>
    Promise.resolve(
      record.includes('-ssl') ? [] : ports.map(port => ({ name: nameOfAddress(address, 'kvorum'), port })),
    ),
  withinMs: 5_000,
})

function start(
  root: string,
  port: number,
  ports: readonly number[],
  flags: readonly string[] = [],
  parts: Partial<ServerParts> = {},
): Promise<RunningServer> {
  const own = [
    `--name=m${port}`,
    `--data-dir=${join(root, `${port}`)}`,
    `--listen-peer-urls=http://127.0.0.1:${port}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${port}`,
  ]
  return startServer(configOf(...USUAL, ...own, '--discovery-srv=kvorum', ...flags), {
    createNode: createClusterNode,
    logger: SILENT,
    fatal: reason => t.fail(reason),
    graceMs: 10,
    names: namesOf(ports),
    ...parts,
  })
}

t.test('a founder whose first start left an empty log does not found a cluster of its own', async t => {
  const root = t.testdir()
  const ports = [await freePort(), await freePort(), await freePort()]
  const log = join(root, `${ports[0]}`, 'store-0', 'log')
  mkdirSync(log, { recursive: true })
  writeFileSync(join(log, '0000000000000001.wal'), '')
  await t.rejects(start(root, ports[0]!, ports), { message: /interrupted.*Start it again/ })
  const server = await start(root, ports[0]!, ports)
  t.equal(server.node.members().length, 3)
  await server.stop()
})

t.test('a new member that stops before it has any state finds the cluster again', async t => {
  const root = t.testdir()
  const [first, second] = [await freePort(), await freePort()]
  const founder = await start(root, first, [first], ['--auto-join'])
  await until(() => founder.node.status().ready, 'the founder')
  const joins = ['--auto-join', '--initial-cluster-state=existing']
  const hearsNothing: ServerParts['createNode'] = setup =>
    createClusterNode({ ...setup, transport: async () => DEAF })
  const cutOff = await start(root, second, [first, second], joins, { createNode: hearsNothing })
  await cutOff.stop()
  const again = await start(root, second, [first, second], joins)
  await until(() => again.node.status().ready, 'the new member')
  t.equal(again.node.self, cutOff.node.self)
  await again.stop()
  await founder.stop()
})

t.test('a member that DNS lists by name is not told at a restart that its address has changed', async t => {
  const root = t.testdir()
  const port = await freePort()
  const warningsAt = async (address: string): Promise<string> => {
    const warnings: string[] = []
    const services = (record: string) =>
      Promise.resolve(record.includes('-ssl') ? [] : [{ name: 'one.kvorum', port }])
    const server = await start(root, port, [port], [], {
      logger: { ...SILENT, warn: (_, text) => void warnings.push(text) },
      names: { ...namesOf([port], address), services },
    })
    await server.stop()
    return warnings.join()
  }
  t.notMatch(await warningsAt('127.0.0.1'), /member update/, 'the first start')
  t.notMatch(await warningsAt('127.0.0.1'), /member update/, 'the second')
  t.match(await warningsAt('127.0.0.2'), /member update/, 'the name is that of another machine now')
})

t.test('an IPv6 address from DNS is written as in a peer URL', async t => {
  const config = configOf('--name=x', '--initial-advertise-peer-urls=http://[fd00::7]:2380')
  const found = await dnsMembers(
    config,
    { kind: 'dns', domain: 'kvorum.', suffix: '' },
    namesOf([2380], 'fd00::7'),
  )
  t.match(found, { ok: true, value: [{ name: 'x', peerUrls: ['http://[fd00::7]:2380'] }] })
})

t.test('clients are told a loopback address only of a member that has no other', async t => {
  const members = [['http://127.0.0.1:2379', 'http://192.168.1.5:2379'], ['http://127.0.0.1:22379']]
  const readyMembers = async () => members.map(clientUrls => ({ clientUrls, learner: false }))
  const places = await sourceOf({ overview: { readyMembers } } as unknown as Edge, '').members(
    'client',
    false,
  )
  t.strictSame(
    places.map(({ host, port }) => `${host}:${port}`),
    ['192.168.1.5:2379', '127.0.0.1:22379'],
  )
})
