import t, { type Test } from 'tap'
import { connect, type KvorumClient, type Logger, type SrvRecord } from '@kvorum/client'
import { Discovery } from '#src/servers/discovery.js'
import { lookUp } from '#src/servers/srv.js'
import { listedIn } from '#src/servers/listed.js'
import { FakeServer, until, type FakeStream } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const RANGE = 'etcdserverpb.KV/Range'
const MEMBERS = 'etcdserverpb.Cluster/MemberList'
const PLAIN = '_etcd-client._tcp.example.com'
const SECURE = '_etcd-client-ssl._tcp.example.com'

const recordOf = (server: FakeServer, weight = 0, priority = 0): SrvRecord => ({
  name: '127.0.0.1',
  port: Number(new URL(server.endpoint).port),
  priority,
  weight,
})

/** DNS as a test writes it, and what was asked. */
function dnsOf(zone: Record<string, readonly SrvRecord[] | string>) {
  const asked: string[] = []
  const resolveSrv = (name: string): Promise<readonly SrvRecord[]> => {
    asked.push(name)
    const found = zone[name] ?? 'ENOTFOUND'
    return typeof found === 'string'
      ? Promise.reject(Object.assign(new Error(`query ${found}`), { code: found }))
      : Promise.resolve(found)
  }
  return { zone, asked, resolveSrv }
}

const three = (t: Test): Promise<FakeServer[]> => Promise.all([1, 2, 3].map(() => FakeServer.start(t)))

/** Until calls go to these, and to no other. */
const goesTo = (
  db: KvorumClient,
  all: readonly FakeServer[],
  wanted: readonly FakeServer[],
): Promise<void> => {
  let used: readonly FakeServer[] = []
  return until(
    () => used.length === wanted.length && used.every(server => wanted.includes(server)),
    'calls on the servers that there are',
    20_000,
    async () => {
      const before = all.map(server => server.count(RANGE))
      for (let at = 0; at < 6; at++) await db.get('k')
      used = all.filter((server, at) => server.count(RANGE) > before[at]!)
    },
  )
}

t.test('servers are found in DNS, and followed there', async t => {
  const servers = await three(t)
  const [first, second, third] = servers as [FakeServer, FakeServer, FakeServer]
  const dns = dnsOf({ [PLAIN]: [recordOf(first), recordOf(second)] })
  const db = await connect({
    discovery: { srv: 'example.com', refreshMs: 20, resolveSrv: dns.resolveSrv },
  })
  t.teardown(() => db.close())
  t.same(dns.asked.slice(0, 2), [SECURE, PLAIN])
  await goesTo(db, servers, [first, second])
  dns.zone[PLAIN] = [recordOf(second), recordOf(third)]
  await goesTo(db, servers, [second, third])
  dns.zone[PLAIN] = 'ESERVFAIL'
  const before = dns.asked.length
  await until(
    () => dns.asked.length > before + 4,
    'more questions',
    10_000,
    () => db.get('k'),
  )
  await goesTo(db, servers, [second, third])
  t.pass('what DNS does not answer changes nothing')
})

t.test('when nobody can be reached, DNS is asked at once', async t => {
  const [first, second] = (await three(t)) as [FakeServer, FakeServer]
  const dns = dnsOf({ [PLAIN]: [recordOf(first)] })
  const db = await connect({ discovery: { srv: 'example.com', resolveSrv: dns.resolveSrv } })
  t.teardown(() => db.close())
  await db.get('k')
  dns.zone[PLAIN] = [recordOf(second)]
  first.stop()
  t.equal(await db.get('k', { retry: { attemptsMax: 100 } }), null)
  t.equal(second.count(RANGE), 1)
})

t.test('a watch goes on with a server that is no longer named', async t => {
  const [first, second] = (await three(t)) as [FakeServer, FakeServer]
  const dns = dnsOf({ [PLAIN]: [recordOf(first)] })
  const db = await connect({
    discovery: { srv: 'example.com', refreshMs: 20, resolveSrv: dns.resolveSrv },
  })
  t.teardown(() => db.close())
  const streams: FakeStream<'etcdserverpb.Watch/Watch'>[] = []
  first.duplex('etcdserverpb.Watch/Watch', stream => {
    streams.push(stream)
    stream.on('data', () => stream.write({ header: { revision: 2 }, created: true }))
  })
  const watch = db.watch('k')
  await watch.started
  dns.zone[PLAIN] = [recordOf(second)]
  await goesTo(db, [first, second], [second])
  const kv = {
    key: Buffer.from('k'),
    value: Buffer.from('v'),
    mod_revision: 3,
    create_revision: 3,
    version: 1,
  }
  streams[0]!.write({ header: { revision: 3 }, events: [{ kv }] })
  for await (const event of watch) {
    t.equal(event.entry.text(), 'v')
    break
  }
})

t.test('a domain without servers', async t => {
  const options = { timeoutMs: 300, retry: { attemptsMax: 1 } }
  const { resolveSrv } = dnsOf({})
  await t.rejects(connect({ ...options, discovery: { srv: 'example.com', resolveSrv } }), {
    code: 'ERR_KV_NOT_CONNECTED',
    message: /example.com has no SRV records/,
  })
  const silent = { srv: 'example.com', resolveSrv: () => new Promise<never>(() => undefined) }
  await t.rejects(connect({ ...options, discovery: silent }), {
    code: 'ERR_KV_NOT_CONNECTED',
    message: /DNS has not answered within 300 ms/,
  })
})

t.test('records: TLS first, weights, priorities, names', async t => {
  const record = { name: 'a.example.com.', port: 1, priority: 1, weight: 0 }
  const other = { ...record, name: 'b.example.com' }
  const dns = dnsOf({
    [SECURE]: [record],
    [PLAIN]: [other],
    '_etcd-client-ssl-blue._tcp.example.com': [other],
  })
  const found = (isSecure: boolean, name?: string) => lookUp('example.com', name, isSecure, dns.resolveSrv)
  t.same(await found(false), [{ endpoint: 'https://a.example.com:1', weight: 1 }])
  t.same(await found(false, 'blue'), [{ endpoint: 'https://b.example.com:1', weight: 1 }])
  dns.zone[SECURE] = [{ ...record, weight: 5 }, { ...other, priority: 2, weight: 7 }, other]
  t.same(
    (await found(true)).map(({ weight }) => weight),
    [5, 0, 0],
  )
  dns.zone[SECURE] = 'ENODATA'
  t.same(await found(false), [{ endpoint: 'http://b.example.com:1', weight: 1 }])
  t.same(await found(true), [], 'TLS was asked for')
  for (const name of ['', '.']) {
    dns.zone[SECURE] = [{ ...record, name, port: 0 }]
    t.same(await found(false), [{ endpoint: 'http://b.example.com:1', weight: 1 }], 'TLS is not offered')
    t.same(await found(true), [], 'but was asked for')
  }
  dns.zone[SECURE] = 'ETIMEOUT'
  await t.rejects(found(false), { code: 'ETIMEOUT' }, 'perhaps there are some')
})

t.test('the members that the cluster lists', async t => {
  const servers = await three(t)
  const [first, second, third] = servers as [FakeServer, FakeServer, FakeServer]
  const member = (server: FakeServer) => ({ ID: 1n, name: 'n', clientURLs: [server.endpoint] })
  let members: readonly object[] = [member(first), member(second)]
  for (const server of servers) server.unary(MEMBERS, () => ({ members: members as never }))
  const db = await connect({ endpoints: first.endpoint, discovery: { members: true, refreshMs: 20 } })
  t.teardown(() => db.close())
  await goesTo(db, servers, [first, second])
  members = [member(second), member(third)]
  await goesTo(db, servers, [second, third])
  members = [{ ID: 1n, name: 'n', clientURLs: ['http://127.0.0.1:1'] }]
  const before = second.count(MEMBERS) + third.count(MEMBERS)
  const asked = (): number => second.count(MEMBERS) + third.count(MEMBERS) - before
  await until(
    () => asked() > 3,
    'more questions',
    10_000,
    () => db.get('k'),
  )
  await goesTo(db, servers, [second, third])
  t.pass('addresses that cannot be reached are of no use')
  second.stop()
  third.stop()
  t.equal(await db.get('k', { retry: { attemptsMax: 100 } }), null, 'it begins again where it began')
})

t.test('addresses of members: one of each, as secure as before', async t => {
  const member = (name: string, isLearner: boolean, ...clientURLs: string[]) =>
    ({ ID: 1n, name, isLearner, clientURLs, peerURLs: [] }) as never
  const members = [
    member('a', false, 'http://0.0.0.0:1', 'http://a:1', 'https://a:2', 'http://a:3'),
    member('b', false, 'nonsense://', 'https://b:1'),
    member('learner', true, 'http://c:1', 'https://c:1'),
    member('', false, 'http://d:1', 'https://d:1'),
  ]
  const endpoints = (isSecure: boolean, known = '') =>
    listedIn(members, isSecure, address => address === known).map(
      ({ endpoint, isLearner }) => `${endpoint}${isLearner === true ? ' learns' : ''}`,
    )
  t.same(endpoints(false), ['http://a:1', 'http://c:1 learns'])
  t.same(endpoints(false, 'a:3'), ['http://a:3', 'http://c:1 learns'])
  t.same(endpoints(true), ['https://a:2', 'https://b:1', 'https://c:1 learns'])
})

t.test('an address that all members list is used only for a member without another', async t => {
  const local = 'http://127.0.0.1:2379'
  const members = [[local, 'http://192.168.1.1:2379'], [local, 'http://192.168.1.2:2379'], [local]].map(
    clientURLs => ({ name: 'n', clientURLs }) as never,
  )
  t.same(
    listedIn(members, false, address => address === '127.0.0.1:2379').map(({ endpoint }) => endpoint),
    ['http://192.168.1.1:2379', 'http://192.168.1.2:2379', local],
  )
})

t.test('a client that found servers with TLS in DNS follows the members with TLS', async t => {
  const { resolveSrv } = dnsOf({ [SECURE]: [{ name: 'a', port: 2, priority: 0, weight: 0 }] })
  const settings = { clock: new ManualClock(), logger: console } as never
  const discovery = new Discovery({ srv: 'example.com', members: true, resolveSrv }, [], false, settings)
  const members = [{ name: 'b', clientURLs: ['http://b:1', 'https://b:2'] }]
  const followed = await new Promise(useReachable => {
    const endpoints = { all: [], use: () => {}, acquire: () => null, useReachable } as never
    const ask = (): Promise<unknown> => Promise.resolve({ members })
    void discovery.restart(endpoints, 1_000).then(() => discovery.keep(endpoints, ask as never))
  })
  t.match(followed, [{ endpoint: 'https://b:2' }])
})

t.test('a logger hears of what cannot be followed', async t => {
  const [first, second] = (await three(t)) as [FakeServer, FakeServer]
  for (const server of [first, second]) server.unary(MEMBERS, () => ({ code: 12, details: 'no such call' }))
  const heard: string[] = []
  const say = (_: object, text: string): void => void heard.push(text)
  const logger: Logger = { debug: say, info: say, warn: say, error: say }
  const db = await connect({
    endpoints: [first.endpoint, second.endpoint],
    discovery: { members: true },
    logger,
  })
  t.teardown(() => db.close())
  await until(
    () => heard.includes('the member list could not be refreshed'),
    'a warning',
    10_000,
    () => db.get('k'),
  )
  t.equal(await db.get('k'), null)
})

const memberAt = ({ endpoint }: FakeServer) => ({ ID: 1n, name: 'n', clientURLs: [endpoint] })

t.test('the given endpoint stays in use when the listed addresses stop being reachable', async t => {
  const servers = await three(t)
  const [given, member] = servers as [FakeServer, FakeServer]
  for (const server of servers) server.unary(MEMBERS, () => ({ members: [memberAt(member)] }))
  const db = await connect({ endpoints: given.endpoint, discovery: { members: true, refreshMs: 20 } })
  t.teardown(() => db.close())
  await goesTo(db, servers, [member])
  member.stop()
  await db.get('k', { retry: { attemptsMax: 100 } })
  const before = given.count(MEMBERS)
  const once = () => db.get('k', { retry: { attemptsMax: 1 } })
  await t.resolves(until(() => given.count(MEMBERS) > before + 2, 'more questions', 10_000, once))
})

t.test('a client that only watches follows the members, too', async t => {
  const [old, next] = (await three(t)) as [FakeServer, FakeServer]
  const WATCH = 'etcdserverpb.Watch/Watch'
  let members = [memberAt(old)]
  for (const server of [old, next]) {
    server.unary(MEMBERS, () => ({ members }))
    server.duplex(WATCH, stream => stream.on('data', () => stream.write({ created: true })))
  }
  const db = await connect({ endpoints: old.endpoint, discovery: { members: true, refreshMs: 20 } })
  t.teardown(() => db.close())
  await db.watch('k').started
  await until(() => old.count(MEMBERS) > 0, 'the first list')
  members = [memberAt(old), memberAt(next)]
  await until(() => next.count(MEMBERS) > 0, 'the new member is known')
  old.stop()
  await t.resolves(until(() => next.count(WATCH) > 0, 'the watch has moved'))
})

t.test('the members are no longer followed once the last stream has ended', async t => {
  const server = await FakeServer.start(t)
  server.unary(MEMBERS, () => ({ members: [memberAt(server)] }))
  server.duplex('etcdserverpb.Watch/Watch', stream =>
    stream.on('data', () => stream.write({ created: true })),
  )
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, discovery: { members: true }, clock })
  t.teardown(() => db.close())
  const watch = db.watch('k')
  await watch.started
  clock.advance(100_000)
  await watch.close()
  await t.resolves(until(() => clock.pending === 0, 'no timer is left'))
})
