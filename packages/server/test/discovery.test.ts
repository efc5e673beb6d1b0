import t, { type Test } from 'tap'
import { LIMITS } from '@kvorum/model'
import { nodeSetup, SILENT, type ServerConfig } from '@kvorum/server'
import { findMembers } from '#src/founding/discovery.js'
import type { DnsDiscovery } from '#src/founding/dnsMembers.js'
import type { Names } from '#src/founding/names.js'
import { agreeOnSelf } from '#src/founding/ownEntry.js'
import { dnsServer, type Zone } from './dnsServer.js'
import { configOf } from './harness.js'

const MEMBERS = [1, 2, 3].map(at => ({ name: `n${at}.example.`, port: 2380 }))
const ZONE: Zone = {
  services: {
    '_etcd-server._tcp.example': MEMBERS,
    '_etcd-server-blue._tcp.example': [{ name: 'N1.example', port: 7 }],
    '_etcd-server._tcp.plain': MEMBERS,
    '_etcd-server-ssl._tcp.plain': [{ name: '.', port: 0 }],
    '_etcd-server-ssl._tcp.secure': [{ name: 'n1.example', port: 2380 }],
  },
  // The third has not started, and has no address yet.
  hosts: { 'n1.example': '127.0.0.1', 'n2.example': '127.0.0.2' },
}

const configFor = (url: string, domain = 'example', more: Partial<DnsDiscovery> = {}): ServerConfig => ({
  ...configOf('--name=me', `--initial-advertise-peer-urls=${url}`),
  discovery: { kind: 'dns', domain, suffix: '', ...more },
})

async function agreed(config: ServerConfig, names: Names) {
  const found = await findMembers(config, { names, openRegistry: null, logger: SILENT })
  return found.ok ? agreeOnSelf(found.value, names) : found
}

async function dns(t: Test) {
  const { names, close } = await dnsServer(ZONE)
  t.teardown(close)
  return names
}

t.test('the members that DNS names, and which of them this one is', async t => {
  const names = await dns(t)
  const first = await agreed(configFor('http://127.0.0.1:2380'), names)
  const second = await agreed(configFor('http://n2.example:2380'), names)
  if (!first.ok || !second.ok) throw new Error(JSON.stringify([first, second]))
  t.strictSame(first.value.advertisePeerUrls, ['http://n1.example:2380'])
  t.strictSame(first.value.initialCluster, [
    { name: 'me', peerUrls: ['http://n1.example:2380'] },
    { name: 'me-0', peerUrls: ['http://n2.example:2380'] },
    { name: 'me-1', peerUrls: ['http://n3.example:2380'] },
  ])
  t.strictSame(
    first.value.plainPeerUrls,
    MEMBERS.map(({ name }) => `http://${name.slice(0, -1)}:2380`),
  )
  const [one, two] = [first.value, second.value].map(config => nodeSetup(config, SILENT, () => {}))
  t.equal(one!.cluster, two!.cluster, 'founders compute one cluster')
  t.not(one!.self, two!.self)
  const blue = await agreed(configFor('http://127.0.0.1:7', 'example', { suffix: 'blue' }), names)
  t.match(blue, { ok: true, value: { initialCluster: [{ peerUrls: ['http://n1.example:7'] }] } })
})

t.test('an SRV record with the target "." says that the service is not offered', async t => {
  const found = await agreed(configFor('http://127.0.0.1:2380', 'plain'), await dns(t))
  t.match(found, { ok: true, value: { initialCluster: { length: 3 } } })
})

t.test('the flags', async t => {
  t.match(configOf('--discovery-srv-name=blue').doubts, [/no effect without --discovery-srv/])
  t.strictSame(configOf('--discovery-srv=example', '--discovery-srv-name=blue').doubts, [])
  t.strictSame(configOf('--discovery-srv=example', '--discovery-srv-name=blue').discovery, {
    kind: 'dns',
    domain: 'example',
    suffix: 'blue',
  })
  t.equal(configOf().discovery, null)
  t.throws(() => configOf('--discovery-srv=example', '--initial-cluster=default=http://a:1'), /use only one/)
})

t.test('what keeps it from being found is told', async t => {
  const names = await dns(t)
  for (const [config, reason] of [
    [
      configFor('http://127.0.0.1:1'),
      /^--discovery-srv: none of the members .* has the --initial-advertise-peer/,
    ],
    [
      configFor('http://127.0.0.1:1', 'nowhere'),
      /there are no members in DNS for nowhere \(_etcd-server-ssl._tcp\.nowhere: E/,
    ],
    [{ ...configFor('http://127.0.0.1:2380'), requirePeerTls: true }, /^--require-peer-tls refuses/],
    [
      { ...configFor('http://127.0.0.1:1', 'secure'), advertisePeerUrls: ['https://127.0.0.1:2380'] },
      /needs --peer-cert-file/,
    ],
  ] as const) {
    const found = await agreed(config, names)
    t.match(found.ok ? 'found' : found.reason, reason)
  }
})

t.test('a name server that fails has not said that there are no members', async t => {
  for (const code of ['ECONNREFUSED', 'ETIMEOUT', 'ESERVFAIL']) {
    const fail = (record: string) =>
      Promise.reject(Object.assign(new Error(record), { code: record.includes('-ssl') ? 'ENOTFOUND' : code }))
    const found = await agreed(configFor('http://127.0.0.1:1'), {
      lookUp: fail,
      services: fail,
      withinMs: 400,
    })
    t.match(found, {
      ok: false,
      reason: new RegExp(`members of example cannot be looked up .*${code}.*Check the name server`),
    })
  }
})

t.test('where the cluster is cut is checked with the members that were found', async t => {
  const names = await dns(t)
  const keys = Array.from({ length: LIMITS.shardsPerNodeMax }, (_, at) => String(1e6 + at)).join()
  const foundWith = (replicas: number) => {
    const flags = ['--discovery-srv=example', `--initial-split-keys=${keys}`, `--replicas=${replicas}`]
    return agreed(configOf(...flags, '--initial-advertise-peer-urls=http://127.0.0.1:2380'), names)
  }
  t.match(await foundWith(1), { ok: true, value: { initialCluster: { length: 3 } } })
  t.match(await foundWith(3), { ok: false, reason: /2048 shards per member/ })
})
