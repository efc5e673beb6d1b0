import { Resolver } from 'node:dns/promises'
import { createServer, type Server } from 'node:http'
import t, { type Test } from 'tap'
import { connect } from '@kvorum/client'
import { Cluster, freePorts } from './cluster.js'
import { kvorum } from './program.js'
import type { ServerProcess } from './serverProcess.js'
import { holds } from './until.js'

t.setTimeout(300_000)

const HOST = '127.0.0.1'
/** The servers that are checked are on this machine. */
const ALLOWED = '--service-check-allow=127.0.0.0/8'
const check = { kind: 'http', path: '/health', interval: 1, failures: 1 } as const

/** A server of the service, which can go and come back at its port. */
class Instance {
  readonly address: string
  readonly #port: number
  #server: Server | null = null

  constructor(t: Test, port: number) {
    this.#port = port
    this.address = `${HOST}:${port}`
    t.teardown(() => this.stop())
  }

  async start(): Promise<this> {
    const server = createServer((_request, response) => response.end('fine'))
    await new Promise<void>(resolve => server.listen(this.#port, HOST, resolve))
    this.#server = server
    return this
  }

  stop(): void {
    this.#server?.closeAllConnections()
    this.#server?.close()
    this.#server = null
  }
}

const overHttp = async (node: ServerProcess): Promise<string> => {
  const { body } = await node.get('/services/web')
  const { instances = [] } = JSON.parse(body) as { instances?: { address: string }[] }
  return instances
    .map(({ address }) => address)
    .sort()
    .join()
}

function resolverAt(port: number): Resolver {
  const resolver = new Resolver({ timeout: 5_000, tries: 1 })
  resolver.setServers([`${HOST}:${port}`])
  return resolver
}

const overDns = async (resolver: Resolver, name: string): Promise<string> => {
  const records = await resolver.resolveSrv(name).catch(() => [])
  return records
    .map(({ port }) => `${HOST}:${port}`)
    .sort()
    .join()
}

const checksOf = async (node: ServerProcess): Promise<number> => {
  const { body } = await node.get('/metrics')
  const counts = [...body.matchAll(/^kvorum_service_checks_total\{.*\} (\d+)$/gm)]
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

t.test(
  'an instance that dies is gone for everybody, also when the member that checks it is killed',
  async t => {
    const cluster = await Cluster.create(t, { nodes: 3, flags: [ALLOWED] })
    const dnsPorts = await freePorts(3)
    cluster.nodes.forEach((node, at) => node.start({ flags: [`--dns-listen=${HOST}:${dnsPorts[at]}`] }))
    await cluster.healthy()
    const resolvers = dnsPorts.map(resolverAt)
    const [first, second] = await Promise.all((await freePorts(2)).map(port => new Instance(t, port).start()))
    const all = [first!.address, second!.address].sort().join()
    const db = await connect({ endpoints: cluster.endpoints })
    t.teardown(() => db.close())
    let told = ''
    const following = (async () => {
      for await (const instances of db.instances('web'))
        told = instances
          .map(({ address }) => address)
          .sort()
          .join()
    })().catch(() => undefined)

    const registration = await db.register('web', { address: first!.address, zone: 'a' }, { check })
    const put = await fetch(`${cluster.endpoints[0]}/services/web/second`, {
      method: 'PUT',
      body: JSON.stringify({ address: second!.address, check }),
    })
    t.equal(put.status, 201)

    const everywhere = async (addresses: string, members = cluster.nodes): Promise<void> => {
      await holds(`${addresses} for the client`, () => told === addresses)
      for (const node of members) {
        const resolver = resolvers[cluster.nodes.indexOf(node)]!
        await holds(`${addresses} over HTTP`, async () => (await overHttp(node)) === addresses)
        await holds(
          `${addresses} over DNS`,
          async () => (await overDns(resolver, '_web._tcp.kvorum')) === addresses,
        )
      }
    }
    await everywhere(all)
    second!.stop()
    await everywhere(first!.address)

    const leader = await cluster.leader()
    const others = cluster.others(leader)
    t.ok((await checksOf(leader)) > 0, 'the leader checks')
    t.strictSame(await Promise.all(others.map(checksOf)), [0, 0], 'and nobody else')
    const members = cluster.endpoints.map(url => url.slice('http://'.length))
    const dns = resolvers[cluster.nodes.indexOf(others[0]!)]!
    await holds(
      'all members in DNS',
      async () => (await overDns(dns, '_etcd-client._tcp.kvorum')) === members.sort().join(),
    )
    await leader.stop('SIGKILL')
    await second!.start()
    await everywhere(all, others)
    first!.stop()
    await everywhere(second!.address, others)
    const next = await cluster.leader(others)
    t.ok((await checksOf(next)) > 0, 'another one checks')
    const left = members.filter(address => !leader.plan.clientUrl.endsWith(address)).join()
    await holds(
      'the member that is gone not to be in DNS',
      async () => (await overDns(dns, '_etcd-client._tcp.kvorum')) === left,
    )
    await registration.update({ address: second!.address, weight: 2 })
    await everywhere(`${second!.address},${second!.address}`, others)
    await registration.close()
    await everywhere(second!.address, others)
    await db.close()
    await following
    await next.stop('SIGKILL')
    const last = resolvers[cluster.nodes.findIndex(({ runs }) => runs)]!
    await holds(
      'an answer over DNS without a majority',
      async () => (await overDns(last, '_web._tcp.kvorum')) === second!.address,
    )
    await holds('the last member to stop naming itself', () =>
      last.resolveSrv('_etcd-client._tcp.kvorum').then(
        () => false,
        (error: NodeJS.ErrnoException) => error.code === 'ESERVFAIL',
      ),
    )
  },
)

t.test('with users, services are checked all the same', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: [ALLOWED] })
  const endpoints = cluster.endpoints
  const open = await connect({ endpoints })
  await open.users.add('root', { password: 'secret', roles: [] })
  await open.users.addRole('root')
  await open.users.grant('root', 'root')
  await open.users.enable()
  await open.close()
  const [port] = await freePorts(1)
  const { address } = await new Instance(t, port!).start()
  const db = await connect({ endpoints, auth: { username: 'root', password: 'secret' } })
  t.teardown(() => db.close())
  await db.register('web', { address }, { check })
  for await (const instances of db.instances('web')) if (instances.length === 1) break
  t.pass('it is healthy')
})

t.test('what cannot be checked is not registered', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  // Nobody listens there, and this cluster may check nothing on the loopback.
  const address = `${HOST}:${(await freePorts(1))[0]}`
  const refused = (message: RegExp) => ({ code: 'ERR_KV_INVALID_ARGUMENT', message })
  await t.rejects(db.register('Web', { address }, { check }), refused(/letters, digits and hyphens/))
  await t.rejects(db.register('web', { address: 'x' }, { check }), refused(/host and a port/))
  await t.rejects(db.register('web', { address, weight: 0.5 }), refused(/weight must be a whole number/))
  await t.rejects(db.register('web', { address }, { check: { kind: 'tcp', timeout: 0 } }), refused(/timeout/))
  await t.rejects(db.namespace('n/').register('web', { address }, { check }), refused(/namespace/))
  t.equal(await db.count({ all: true }), 0)
})

t.test('an instance that is changed with the command keeps its time to live', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const env = { KVORUM_ENDPOINTS: cluster.endpoints.join() }
  await using db = await connect({ endpoints: cluster.endpoints })
  const url = `${cluster.nodes[0]!.plan.clientUrl}/services/web/a`
  await fetch(`${url}?ttl=600`, { method: 'PUT', body: JSON.stringify({ address: `${HOST}:1` }) })
  const { lease } = (await db.get('services/web/a'))!
  const register = () => kvorum(['service', 'register', 'web', 'a', `${HOST}:1`, '--weight=3'], { env })
  t.match(await register(), { status: 0, stderr: /keeps its time to live/ })
  t.match((await db.get('services/web/a'))?.text(), '"Weight":3')
  t.ok((await fetch(url, { method: 'POST' })).ok, 'heartbeats are still accepted')
  await db.revokeLease(lease)
  t.equal(await db.get('services/web/a'), null, 'it ends with its lease')
  t.strictSame(await register(), { status: 0, stdout: 'web/a is registered\n', stderr: '' })
})
