import t from 'tap'
import { networkIn } from '#src/config/validateServices.js'
import { blockList, mayCheck, placeOf, type CheckRules } from '#src/services/mayCheck.js'
import { memberPlaces, namedPlaces } from '#src/services/places.js'
import { verdictOn } from '#src/services/verdict.js'
import { configOf } from './harness.js'

// Nothing here is dialled: all of this is about the decision itself.
const rules = (allow: string[] = [], only: string[] = [], members: string[] = []): CheckRules => ({
  allow: blockList(allow.map(each => networkIn(each)!)),
  only: only.length === 0 ? null : blockList(only.map(each => networkIn(each)!)),
  members: new Set(members),
})

t.test('addresses that must not be checked are refused, however they are written', async t => {
  const refused: Record<string, readonly string[]> = {
    'a loopback address': [
      '127.0.0.1',
      '127.8.9.10',
      '::1',
      '0:0:0:0:0:0:0:1',
      '::ffff:127.0.0.1',
      '::ffff:7f00:1',
    ],
    'a cloud metadata address': [
      '169.254.169.254',
      '::ffff:169.254.169.254',
      '::ffff:a9fe:a9fe',
      '64:ff9b::a9fe:a9fe',
      '2002:a9fe:a9fe::1',
      '::ffff:0:169.254.169.254',
      '169.254.170.2',
      '100.100.100.200',
      '168.63.129.16',
      'fd00:ec2::254',
      'fd20:ce::254',
    ],
    'a link-local address': ['169.254.1.1', 'fe80::1', 'febf::9'],
    'no address of a machine': [
      '0.0.0.0',
      '0.1.2.3',
      '::',
      '::5',
      '255.255.255.255',
      '240.0.0.1',
      '::ffff:0.0.0.0',
    ],
    'a multicast address': ['224.0.0.1', '239.255.255.250', 'ff02::1'],
    'not an IP address': [
      '',
      'localhost',
      '127.1',
      '0x7f000001',
      '2130706433',
      'fe80::1%eth0',
      '10.0.0.1:80',
    ],
  }
  for (const [why, addresses] of Object.entries(refused))
    for (const address of addresses) {
      const decision = mayCheck(address, 80, rules())
      t.match(decision, { ok: false, reason: new RegExp(why) }, `${address}: ${JSON.stringify(decision)}`)
    }
})

t.test('all others may be checked, and are dialled as they were given', async t => {
  for (const address of [
    '10.0.0.7',
    '192.168.1.1',
    '172.16.0.9',
    '8.8.8.8',
    'fd12::7',
    '2001:db8::7',
    '::ffff:10.0.0.7',
  ])
    t.strictSame(mayCheck(address, 80, rules()), { ok: true, value: address })
})

t.test('flags allow exceptions, and restrict the rest', async t => {
  t.ok(mayCheck('127.0.0.1', 80, rules(['127.0.0.0/8'])).ok)
  t.ok(mayCheck('::ffff:127.0.0.1', 80, rules(['127.0.0.0/8'])).ok, 'the same address')
  t.notOk(mayCheck('::1', 80, rules(['127.0.0.0/8'])).ok)
  t.notOk(mayCheck('169.254.169.254', 80, rules(['127.0.0.0/8'])).ok)
  t.ok(mayCheck('10.1.2.3', 80, rules([], ['10.1.0.0/16'])).ok)
  t.match(mayCheck('10.2.2.3', 80, rules([], ['10.1.0.0/16'])), { reason: /not in --service-check-only/ })
  t.notOk(mayCheck('127.0.0.1', 80, rules([], ['127.0.0.0/8'])).ok, 'to be in it is no exception')
  t.ok(mayCheck('127.0.0.1', 80, rules(['127.0.0.1'], ['127.0.0.0/8'])).ok)
})

t.test('where members listen nothing is checked, whatever is allowed', async t => {
  const config = configOf(
    '--listen-client-urls=http://127.0.0.1:4001,http://10.0.0.1:4001',
    '--listen-peer-urls=http://10.0.0.1:4002',
    '--listen-metrics-urls=http://0.0.0.0:4003',
    '--dns-listen=10.0.0.1:4004',
  )
  const other = { name: 'b', learner: false, id: 2n as never }
  const places = memberPlaces(config, [
    {
      ...other,
      clientUrls: ['http://10.0.0.2:4001', 'https://name:1'],
      peerUrls: ['https://[fd00::2]:4002'],
    },
  ])
  const allowing = { ...rules(['0.0.0.0/0', '::/0']), members: places }
  for (const [address, port] of [
    ['127.0.0.1', 4001],
    ['::ffff:127.0.0.1', 4001],
    ['10.0.0.1', 4001],
    ['10.0.0.1', 4002],
    ['127.0.0.1', 4003],
    ['10.0.0.1', 4004],
    ['10.0.0.2', 4001],
    ['fd00:0::2', 4002],
  ] as const)
    t.match(mayCheck(address, port, allowing), { reason: /a member of this cluster/ }, `${address} ${port}`)
  t.ok(mayCheck('10.0.0.1', 8080, allowing).ok, 'a service beside it')
  t.equal(placeOf('::FFFF:10.0.0.1', 1), placeOf('10.0.0.1', 1))
})

t.test('members that are known by name are looked up, for their own ports only', async t => {
  const asked: string[] = []
  const resolve = async (host: string): Promise<readonly string[]> => {
    asked.push(host)
    if (host === 'gone') throw new Error('ENOTFOUND')
    return ['10.0.0.7']
  }
  const urls = { clientUrls: ['http://b:4001', 'http://gone:4001'], peerUrls: ['http://10.0.0.2:4002'] }
  const members = [{ name: 'b', learner: false, id: 2n as never, ...urls }]
  t.strictSame(await namedPlaces(members, 4001, resolve), [placeOf('10.0.0.7', 4001)])
  t.strictSame(await namedPlaces(members, 8080, resolve), [])
  t.strictSame(asked, ['b', 'gone'])
})

t.test('flags that make no sense are refused', async t => {
  for (const [flag, why] of [
    ['--service-check-allow=localhost', /not a network/],
    ['--service-check-allow=10.0.0.0/33', /not a network/],
    ['--service-check-only=10.0.0.0/8,x', /x.* is not a network/],
    ['--service-zone=a b', /single word/],
    ['--dns-listen=:53', /IP address and a port/],
    ['--dns-listen=localhost:53', /IP address and a port/],
    ['--dns-domain=a..b', /not a domain/],
  ] as const)
    t.throws(() => configOf(flag), why, flag)
})

t.test('what checks come to', async t => {
  const check = { kind: 'tcp', interval: 1, timeout: 1, failures: 2, deregisterAfter: 60 } as const
  const fresh = { address: '10.0.0.7:80', check }
  const healthy = { state: 'healthy', since: 100 } as const
  t.strictSame(verdictOn(fresh, 0, null, 100), { failures: 0, health: healthy, isDead: false })
  const known = { ...fresh, health: healthy }
  t.strictSame(verdictOn(known, 1, null, 101), { failures: 0, health: null, isDead: false }, 'no news')
  t.strictSame(
    verdictOn(known, 0, 'x', 101),
    { failures: 1, health: null, isDead: false },
    'once is not enough',
  )
  const unhealthy = { state: 'unhealthy', since: 102, reason: 'x' } as const
  t.strictSame(verdictOn(known, 1, 'x', 102), { failures: 2, health: unhealthy, isDead: false })
  const ill = { ...fresh, health: unhealthy }
  t.strictSame(verdictOn(ill, 2, 'y', 161), { failures: 3, health: null, isDead: false })
  t.match(verdictOn(ill, 3, 'y', 162), { isDead: true })
  t.match(verdictOn(ill, 0, 'y', 900), { isDead: false }, 'another member looks for itself first')
  t.match(verdictOn({ ...ill, check: { ...check, deregisterAfter: 0 } }, 9, 'y', 1e6), { isDead: false })
  t.match(verdictOn(ill, 9, null, 900), { failures: 0, health: { state: 'healthy', since: 900 } })
})
