import { Resolver } from 'node:dns/promises'
import { connect } from 'node:net'
import { setImmediate as nextRound } from 'node:timers/promises'
import { decode, encode, type Packet } from 'dns-packet'
import t, { type Test } from 'tap'
import { dnsMembers } from '#src/founding/dnsMembers.js'
import { DnsListener } from '#src/dns/listener.js'
import { meaningOf, nameOfAddress } from '#src/dns/names.js'
import { placesOf, type Place } from '#src/dns/records.js'
import { remembered } from '#src/dns/remembered.js'
import { Responder, type DnsSource, type Outcome } from '#src/dns/responder.js'
import { configOf, until } from './harness.js'
import { numbersFrom } from './numbers.js'

const DOMAIN = 'kvorum'
const place = (host: string, port: number, more: Partial<Place> = {}): Place => ({
  host,
  port,
  weight: 1,
  priority: 0,
  ...more,
})

const SERVICES: Readonly<Record<string, readonly Place[]>> = {
  billing: [place('10.0.0.7', 8080, { weight: 3 }), place('fd00::7', 8080, { priority: 1 })],
  ill: [],
  named: [place('web.example.org', 80)],
  many: Array.from({ length: 200 }, (_, at) => place(`10.1.0.${at}`, 80)),
}

const source: DnsSource = {
  service: name =>
    name === 'lost' ? Promise.reject(new Error('timeout')) : Promise.resolve(SERVICES[name] ?? null),
  members: (side, secure) =>
    Promise.resolve(secure ? [] : [place('127.0.0.1', side === 'client' ? 2379 : 2380)]),
}

const responder = (counted: (outcome: Outcome) => void = () => {}): Responder =>
  new Responder({ domain: DOMAIN, source, random: () => 0.5, counted })

const question = (name: string, type: string, more: Partial<Packet> = {}): Buffer =>
  encode({ type: 'query', id: 7, flags: 0x100, questions: [{ name, type: type as never }], ...more })

/** The records as text, and the code. */
async function told(name: string, type: string, isUdp = true): Promise<string> {
  const answer = (await responder().answer(question(name, type), isUdp))!
  const {
    answers = [],
    authorities = [],
    ...packet
  } = decode(answer) as unknown as Packet & { rcode: string }
  const records = answers.map(
    record => `${record.type} ${JSON.stringify((record as { data: unknown }).data)}`,
  )
  return [packet.rcode, ...authorities.map(each => each.type), ...records].join(' ')
}

t.test('what names mean, in any letter case', async t => {
  const service = { kind: 'service', service: 'billing' }
  const members = (side: string, secure: boolean) => ({ kind: 'members', side, secure })
  for (const [name, meaning] of [
    ['KVORUM', { kind: 'domain' }],
    ['Billing.Service.Kvorum', service],
    ['_billing._tcp.kvorum', service],
    ['_etcd-client._tcp.kvorum', members('client', false)],
    ['_etcd-client-ssl._tcp.kvorum', members('client', true)],
    ['_etcd-server._tcp.kvorum', members('peer', false)],
    ['0a000007.addr.kvorum', { kind: 'address', address: '10.0.0.7' }],
    ['service.kvorum', { kind: 'folder' }],
    ['a.billing.service.kvorum', { kind: 'nothing' }],
    ['b_1.service.kvorum', { kind: 'nothing' }],
    ['billing._tcp.kvorum', { kind: 'nothing' }],
    ['example.org', { kind: 'foreign' }],
    ['notkvorum', { kind: 'foreign' }],
    ['.', { kind: 'foreign' }],
  ] as const)
    t.strictSame(meaningOf(name, DOMAIN), meaning, name)
  for (const address of ['10.0.0.7', 'fd00:0:0:0:0:0:0:7']) {
    const meant = meaningOf(nameOfAddress(address, DOMAIN), DOMAIN)
    t.match(meant, { kind: 'address' })
    t.equal(nameOfAddress((meant as { address: string }).address, DOMAIN), nameOfAddress(address, DOMAIN))
  }
})

t.test('answers', async t => {
  const near = 'SRV {"priority":0,"weight":3,"port":8080,"target":"0a000007.addr.kvorum"}'
  const far =
    'SRV {"priority":1,"weight":1,"port":8080,"target":"fd000000000000000000000000000007.addr.kvorum"}'
  for (const [name, type, expected] of [
    ['billing.service.kvorum', 'A', 'NOERROR A "10.0.0.7"'],
    ['BILLING.service.KVORUM', 'SRV', `NOERROR ${near} ${far}`],
    ['_billing._tcp.kvorum', 'SRV', `NOERROR ${near} ${far}`],
    ['billing.service.kvorum', 'AAAA', 'NOERROR SOA'],
    ['billing.service.kvorum', 'TXT', 'NOERROR SOA'],
    ['_billing._tcp.kvorum', 'A', 'NOERROR SOA'],
    ['0a000007.addr.kvorum', 'A', 'NOERROR A "10.0.0.7"'],
    ['0a000007.addr.kvorum', 'SRV', 'NOERROR SOA'],
    ['ill.service.kvorum', 'A', 'NOERROR SOA'],
    ['none.service.kvorum', 'A', 'NXDOMAIN SOA'],
    ['service.kvorum', 'A', 'NOERROR SOA'],
    ['lost.service.kvorum', 'A', 'SERVFAIL'],
    ['named.service.kvorum', 'A', 'NOERROR CNAME "web.example.org"'],
    ['kvorum', 'A', 'NOERROR A "127.0.0.1"'],
    ['_etcd-client._tcp.kvorum', 'SRV', /"port":2379,"target":"7f000001.addr.kvorum"/],
    ['_etcd-client-ssl._tcp.kvorum', 'SRV', 'NXDOMAIN SOA'],
    ['billing.service.kvorum', 'ANY', /^NOERROR HINFO \S*RFC8482\S*$/],
    ['billing.service.kvorum', 'AXFR', 'REFUSED'],
    ['example.org', 'A', 'REFUSED'],
    ['.', 'NS', 'REFUSED'],
  ] as const) {
    const answer = await told(name, type)
    if (typeof expected === 'string') t.equal(answer, expected, `${name} ${type}`)
    else t.match(answer, expected, `${name} ${type}`)
  }
})

t.test('packets, byte by byte', async t => {
  const golden = {
    // billing.service.kvorum A, with recursion desired.
    '0007010000010000000000000762696c6c696e67077365727669636506 6b766f72756d0000010001':
      '0007850000010001000000000762696c6c696e670773657276696365066b766f72756d00000100010762696c6c696e670773657276696365066b766f72756d0000010001000000050004 0a000007',
    // A status request.
    '000710000000000000000000': '000790040000000000000000',
    // Two questions.
    '000700000002000000000000 0000010001 0000010001': '000780010000000000000000',
    // A pointer to itself.
    '000700000001000000000000 c00c00010001': '000780010000000000000000',
    // An answer.
    '000780000000000000000000': null,
    '0007': null,
  }
  for (const [query, expected] of Object.entries(golden)) {
    const answer = await responder().answer(Buffer.from(query.replaceAll(' ', ''), 'hex'), true)
    t.equal(answer?.toString('hex') ?? null, expected?.replaceAll(' ', '') ?? null, query)
  }
})

t.test('answers over UDP are as long as the client takes, and no longer', async t => {
  const edns = (udpPayloadSize: number, ednsVersion = 0): Partial<Packet> => ({
    additionals: [{ type: 'OPT', name: '.', udpPayloadSize, ednsVersion, flags: 0, options: [] } as never],
  })
  const ask = async (more: Partial<Packet>, isUdp: boolean) => {
    const answer = (await responder().answer(question('many.service.kvorum', 'A', more), isUdp))!
    const packet = decode(answer) as Packet & { flag_tc: boolean }
    return { length: answer.length, isCut: packet.flag_tc, packet }
  }
  const plain = await ask({}, true)
  t.ok(plain.isCut && plain.length <= 512 && plain.length > 450, `${plain.length} bytes`)
  const larger = await ask(edns(4096), true)
  t.ok(larger.isCut && larger.length <= 1232 && larger.length > 1150, `${larger.length} bytes`)
  t.equal(larger.packet.additionals?.length, 1)
  t.ok((await ask(edns(10), true)).length > 450, 'less than all take is not meant')
  const whole = await ask({}, false)
  t.notOk(whole.isCut)
  t.equal(whole.packet.answers?.length, 64)
  const later = await ask(edns(1232, 1), true)
  t.match(later.packet, { answers: [], additionals: [{ extendedRcode: 1 }] }, 'another version of EDNS')
})

t.test('the zone of the member comes first, and weights count', async t => {
  const instances = [
    { address: '10.0.0.1:1', zone: 'a' },
    { address: '10.0.0.2:1', zone: 'b', weight: 9 },
    { address: 'no port' },
    { address: `${'x'.repeat(64)}.org:1` },
    { address: 'a..b:1' },
  ]
  const of = (zone: string) => placesOf(instances, zone).map(({ priority, weight }) => [priority, weight])
  t.strictSame(of('b'), [
    [1, 1],
    [0, 9],
  ])
  t.strictSame(of(''), [
    [0, 1],
    [0, 9],
  ])
})

t.test('malformed questions are dropped or refused, and ask nothing of the store', async t => {
  const next = numbersFrom(20)
  const outcomes = new Map<Outcome, number>()
  const asked = new Set<string>()
  const answering = new Responder({
    domain: DOMAIN,
    random: () => 0.5,
    counted: outcome => outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1),
    source: {
      ...source,
      service: name => {
        asked.add(name)
        return source.service(name)
      },
    },
  })
  const ROUNDS = 20_000
  for (let round = 0; round < ROUNDS; round++) {
    const good = question('billing.service.kvorum', 'SRV', round % 2 === 0 ? {} : { additionals: [OPT] })
    const bad = Buffer.concat([good, Buffer.alloc(next(8), next(256))]).subarray(0, next(good.length + 8))
    for (let changes = next(5); changes > 0 && bad.length > 0; changes--) bad[next(bad.length)] = next(256)
    const answer = await answering.answer(bad, true)
    if (answer === null) continue
    if (answer.length > 512 && round % 2 === 0) t.fail(`too long: ${bad.toString('hex')}`)
    if (answer.readUInt16BE(0) !== bad.readUInt16BE(0) || (answer[2]! & 0x80) === 0)
      t.fail(`no answer to the question: ${bad.toString('hex')}`)
    decode(answer)
  }
  const total = [...outcomes.values()].reduce((sum, count) => sum + count, 0)
  t.equal(total, ROUNDS, 'each is counted')
  for (const outcome of ['dropped', 'FORMERR', 'NOTIMP', 'REFUSED', 'NOERROR'] as const)
    t.ok(outcomes.has(outcome), outcome)
  for (const name of asked) t.match(name, /^[a-z0-9-]+$/)
})

const OPT = { type: 'OPT', name: '.', udpPayloadSize: 1232, flags: 0, options: [] } as never

t.test('a name is looked up once a second, and as few are kept as there may be', async t => {
  let now = 0
  const asked: string[] = []
  const spied: DnsSource = {
    ...source,
    service: name => {
      asked.push(name)
      return source.service(name)
    },
  }
  const kept = remembered(spied, () => now, 2)
  const both = await Promise.all([kept.service('billing'), kept.service('billing')])
  t.equal(both[0], both[1])
  now = 999
  await kept.service('billing')
  t.strictSame(asked.splice(0), ['billing'])
  now = 1_000
  await kept.service('billing')
  t.strictSame(asked.splice(0), ['billing'])
  for (const name of ['none', 'ill', 'billing', 'ill']) await kept.service(name)
  t.strictSame(asked.splice(0), ['none', 'ill', 'billing'], 'the oldest goes')
  for (let again = 0; again < 2; again++) await t.rejects(kept.service('lost'), /timeout/)
  t.strictSame(asked, ['lost', 'lost'], 'a failure is not kept')
  t.equal((await kept.members('client', false)).length, 1)
})

async function listening(t: Test, answer?: Responder['answer'], bounds?: { questionsMax: number }) {
  let dropped = 0
  const own = responder()
  const listener = new DnsListener(
    answer ?? ((message, isUdp) => own.answer(message, isUdp)),
    () => dropped++,
    { questionsMax: 100, connectionsMax: 2, ...bounds },
  )
  t.teardown(() => listener.close())
  const { port } = await listener.listen({ host: '127.0.0.1', port: 0 })
  const resolver = new Resolver({ timeout: 5_000, tries: 1 })
  resolver.setServers([`127.0.0.1:${port}`])
  return { port, resolver, dropped: () => dropped }
}

t.test('a resolver gets answers over UDP, and over TCP what is too long for that', async t => {
  const { resolver } = await listening(t)
  t.strictSame(await resolver.resolve4('billing.service.kvorum'), ['10.0.0.7'])
  t.equal((await resolver.resolveSrv('_billing._tcp.kvorum')).length, 2)
  t.equal((await resolver.resolve4('many.service.kvorum')).length, 64)
  await t.rejects(resolver.resolve4('none.service.kvorum'), { code: 'ENOTFOUND' })
  await t.rejects(resolver.resolve6('billing.service.kvorum'), { code: 'ENODATA' })
})

t.test('a new member finds the others as --discovery-srv looks for them', async t => {
  const { resolver } = await listening(t)
  const config = configOf('--name=x', '--initial-advertise-peer-urls=http://127.0.0.1:2380')
  const names = {
    lookUp: (host: string) => resolver.resolve4(host),
    services: (name: string) => resolver.resolveSrv(name),
    withinMs: 5_000,
  }
  const found = await dnsMembers(config, { kind: 'dns', domain: DOMAIN, suffix: '' }, names)
  t.match(found, { ok: true, value: [{ name: 'x', peerUrls: ['http://127.0.0.1:2380'] }] })
})

t.test('no more questions are answered at a time than there may be', async t => {
  const held: (() => void)[] = []
  const answer = (): Promise<Buffer | null> => new Promise(resolve => held.push(() => resolve(null)))
  const { resolver, dropped } = await listening(t, answer, { questionsMax: 2 })
  const asked = Array.from({ length: 5 }, (_, at) =>
    resolver.resolve4(`s${at}.service.kvorum`).catch(() => []),
  )
  await until(() => held.length === 2 && dropped() === 3, 'three that are dropped')
  resolver.cancel()
  held.forEach(release => release())
  await Promise.all(asked)
})

t.test('a connection that sends nonsense is closed', async t => {
  const { port } = await listening(t)
  for (const bytes of [Buffer.from('ffff00', 'hex'), Buffer.from('00020007', 'hex')]) {
    const socket = connect({ port, host: '127.0.0.1' })
    let isClosed = false
    socket.on('error', () => {}).on('close', () => (isClosed = true))
    socket.resume().write(bytes)
    await until(() => isClosed, 'the end')
  }
  t.pass('both were')
})

t.test('while no member serves, the others are still asked only once a second', async t => {
  let [asked, now] = [0, 0]
  const members = (): Promise<never> => Promise.reject(new Error(`failure ${++asked}`))
  const source = remembered({ service: () => Promise.resolve(null), members }, () => now)
  for (now of [0, 500, 999]) await t.rejects(source.members('client', false), /failure 1/)
  now = 1_000
  await t.rejects(source.members('client', false), /failure 2/)
})

/** The data of the records with which a service at these places is answered. */
async function recordsOf(places: readonly Place[], type: string): Promise<unknown[]> {
  const own = { ...source, service: () => Promise.resolve(places) }
  const asked = new Responder({ domain: DOMAIN, source: own, random: () => 0.5, counted: () => {} })
  const { answers = [] } = decode((await asked.answer(question('a.service.kvorum', type), false))!)
  return answers.map(record => (record as { data: unknown }).data)
}

t.test('many instances of one address family do not hide those of the other', async t => {
  const places = [...SERVICES.many!, place('fd00::7', 80)]
  t.strictSame(await recordsOf(places, 'AAAA'), ['fd00::7'])
  for (const type of ['A', 'SRV']) t.equal((await recordsOf(places, type)).length, 64, type)
})

t.test('an instance of weight 0 has an address record only as a last resort', async t => {
  const spare = place('10.0.0.9', 80, { weight: 0 })
  t.strictSame(await recordsOf([spare, place('10.0.0.7', 80)], 'A'), ['10.0.0.7'])
  t.strictSame(await recordsOf([spare], 'A'), ['10.0.0.9'])
  t.equal((await recordsOf([spare, place('10.0.0.7', 80)], 'SRV')).length, 2, 'SRV records carry the weight')
})

t.test('a host name may end in a dot', async t => {
  const places = placesOf([{ address: 'web.example.org.:80' }, { address: 'web..:80' }], '')
  t.match(await recordsOf(places, 'SRV'), { length: 1, 0: { target: 'web.example.org', port: 80 } })
  t.strictSame(await recordsOf(places, 'A'), ['web.example.org'])
})

t.test('a client that ends its side after the question still gets the answer', async t => {
  const own = responder()
  // As with a read from the store, the answer takes longer than the end of the question takes to be seen.
  const { port } = await listening(t, async (message, isUdp) => {
    for (let round = 0; round < 5; round++) await nextRound()
    return own.answer(message, isUdp)
  })
  const asked = question('billing.service.kvorum', 'A')
  const socket = connect({ port, host: '127.0.0.1' })
  socket.end(Buffer.concat([Buffer.of(0, asked.length), asked]))
  const heard = Buffer.concat(await socket.toArray())
  t.match(heard.length > 0 && decode(heard.subarray(2)), { answers: [{ data: '10.0.0.7' }] })
})
