import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { RawClient } from '@kvorum/client'
import { utf8 } from '@kvorum/model'
import { certificates } from '../process/certificates.js'
import { Cluster } from '../process/cluster.js'
import { awkwardWrites, caughtUp, eventsOf, following, put, revisionOf } from '../process/moving.js'
import { kvorumAsEtcd, REAL_ETCD, threePlaces, type Place, type Programs } from '../process/places.js'
import {
  etcdctl,
  kvorum,
  RealEtcd,
  skipWithoutEtcd,
  succeeds,
  temporaryDirectory,
} from '../process/realEtcd.js'
import {
  allThere,
  APP,
  clientOf,
  etcdOf,
  restored,
  ROOT,
  SOME,
  unnoticed,
  webTokens,
} from '../process/replacement.js'
import { steadyClients } from '../process/steadyClients.js'
import { holds } from '../process/until.js'
import { Follower } from './program.js'
import { relayTo } from './relay.js'

t.setTimeout(900_000)
const OPTIONS = { skip: skipWithoutEtcd, timeout: 600_000 }

const LOGIN = `${ROOT.username}:${ROOT.password}`

const between = (source: readonly string[], destination: readonly string[]): string[] => [
  destination.join(),
  `--endpoints=${source.join()}`,
  `--user=${LOGIN}`,
  `--dest-user=${LOGIN}`,
  '--command-timeout=30s',
]

async function restart(places: readonly Place[], programs: Programs): Promise<void> {
  await Promise.all(places.map(place => place.stop('SIGKILL')))
  for (const place of places) place.start(programs)
  for (const place of places) await place.healthy()
}

/** Returns the last revision of the source. */
async function switchOver(t: Test, argv: readonly string[]): Promise<number> {
  const said = await succeeds(t, kvorum('switch-over', ...argv), 'switch-over')
  t.comment(said)
  return Number(/Switched over at revision (\d+)/.exec(said)![1])
}

const has = async (client: RawClient, key: string): Promise<boolean> =>
  (await client.call('etcdserverpb.KV/Range', { key: utf8(key) })).count === 1

t.test('from etcd to kvorum and back, while clients write, watch and hold locks', OPTIONS, async t => {
  const directory = temporaryDirectory(t)
  const flags = [webTokens(directory)]
  const old = await etcdOf(t, directory, flags)
  const front = await relayTo(t, old.endpoints[0]!)
  const clients = await steadyClients(t, [front.url], APP, true)
  const { writer } = clients
  const file = join(directory, 'snapshot.db')
  const save = (endpoint: string): Promise<string> =>
    succeeds(t, etcdctl(endpoint, `--user=${LOGIN}`, 'snapshot', 'save', file), 'snapshot save')
  writer.go()
  await writer.wrote(SOME)

  await save(old.endpoints[0]!)
  const places = await threePlaces(t, temporaryDirectory(t), flags)
  const endpoints = places.map(place => place.clientUrl)
  const programs = kvorumAsEtcd(join(directory, 'bin'))
  for (const place of places) await restored(t, place, file)
  const there = between(old.endpoints, endpoints)
  const first = following(t, there)
  await first.printed(/Waiting: destination/)
  await restart(places, programs)
  const [etcd, ours] = [clientOf(t, old.endpoints, ROOT), clientOf(t, endpoints, ROOT)]
  await awkwardWrites(etcd)
  await caughtUp(etcd, ours, first)

  const second = following(t, [...there, '--compare-every=1s'])
  await second.printed(/Waiting to take over/)
  await first.end('SIGKILL')
  await second.printed(/behind the source/)
  await restart(places, programs)
  await caughtUp(etcd, ours, second)
  await restart(old.places, REAL_ETCD)
  await writer.wrote(SOME)
  await caughtUp(etcd, ours, second)

  const moved = await switchOver(t, there)
  front.pointAt(endpoints[0]!)
  const from = old.compacted + 1
  t.same(await eventsOf(ours, from, moved), await eventsOf(etcd, from, moved), 'the same history')
  for (const endpoint of old.endpoints) await t.rejects(put(clientOf(t, [endpoint], ROOT), 'late'), /corrupt/)
  await Promise.all(old.places.map(place => place.stop('SIGKILL')))
  t.equal(await second.ended(), 0, second.text)
  await writer.wrote(SOME)

  await save(endpoints[0]!)
  const again = await RealEtcd.create(t, join(directory, 'again'))
  await succeeds(t, again.restore(file), 'snapshot restore')
  const back = between(endpoints, [again.endpoint])
  const third = following(t, back)
  await again.start(flags)
  const last = clientOf(t, [again.endpoint], ROOT)
  await awkwardWrites(ours)
  await caughtUp(ours, last, third)
  const returned = await switchOver(t, back)
  front.pointAt(`http://${again.endpoint}`)
  t.same(await eventsOf(last, from, returned), await eventsOf(ours, from, returned), 'the same history')
  t.equal(await third.ended(), 0, third.text)

  const renewals = clients.renewals()
  await holds('a renewal', () => clients.renewals() > renewals)
  await writer.wrote(SOME)
  await writer.pause()
  await unnoticed(t, clients)
  await allThere(t, last, writer)
  t.ok(
    await has(last, /locks\/deploy\/\w+/.exec(clients.sessions['lock']!.text)![0]),
    'the lock is still held',
  )
})

t.test('lost answers, compactions, and leases that are renewed only at the source', OPTIONS, async t => {
  const etcd = await (await RealEtcd.create(t, join(temporaryDirectory(t), 'etcd'))).start()
  const cluster = await Cluster.start(t, { nodes: 1 })
  const [source, destination] = [clientOf(t, [etcd.endpoint]), clientOf(t, cluster.endpoints)]
  const relay = await relayTo(t, cluster.endpoints[0]!)
  const argv = [relay.url, `--endpoints=${etcd.endpoint}`]
  const follower = following(t, [...argv, '--compare-every=1s'])
  const leased = async (client: RawClient, key: string, TTL: number): Promise<bigint> => {
    const { ID } = await client.call('etcdserverpb.Lease/LeaseGrant', { TTL })
    await put(client, key, '', ID)
    return ID
  }
  const outlive = async (client: RawClient): Promise<void> => {
    await leased(client, 'longer', 8)
    await holds('a longer lease to expire', async () => !(await has(client, 'longer')))
  }
  const held = await leased(source, 'held', 5)
  const holder = new Follower(t, 'etcdctl', [
    `--endpoints=${etcd.endpoint}`,
    'lease',
    'keep-alive',
    held.toString(16),
  ])

  await Promise.all([relay.loseAnswerTo('unanswered'), put(source, 'unanswered')])
  await follower.printed(/Waiting: destination/)
  await outlive(source)
  await caughtUp(source, destination, follower)
  const revision = await revisionOf(source)
  t.same(await eventsOf(destination, 2, revision), await eventsOf(source, 2, revision))

  await source.call('etcdserverpb.KV/Compact', { revision: 4 })
  const canRead = (at: number): Promise<boolean> =>
    destination.call('etcdserverpb.KV/Range', { key: utf8('held'), revision: at }).then(
      () => true,
      () => false,
    )
  await holds('the compaction', async () => !(await canRead(3)))
  t.ok(await canRead(4))

  t.match(await kvorum('switch-over', ...argv, '--max-pause=0'), {
    status: 1,
    stderr: 'accepts writes again',
  })
  await put(source, 'still in service')
  await switchOver(t, argv)
  await outlive(destination)
  t.ok(await has(destination, 'held'), 'a client that has not moved keeps its lease')
  await holder.end('SIGKILL')
  await holds('the lease to expire', async () => !(await has(destination, 'held')))
  t.equal(await follower.ended(), 0, follower.text)
  t.match(await etcd.etcdctl('alarm', 'disarm'), { status: 0, stdout: 'memberID:2379 alarm:CORRUPT' })
  await t.resolves(put(source, 'disarmed'))
})

t.test('each cluster has its own certificates', async t => {
  const secured = async (flag: string): Promise<{ url: string; flags: string[]; client: RawClient }> => {
    const { path } = await certificates(t, { server: ['127.0.0.1'], client: [] })
    const files = [
      `cert-file=${path('server.pem')}`,
      `key-file=${path('server.key')}`,
      `trusted-ca-file=${path('ca.pem')}`,
    ]
    const tls = [...files.flatMap(file => [`--${file}`, `--peer-${file}`]), '--client-cert-auth']
    const { nodes, endpoints } = await Cluster.start(t, { nodes: 1, tls })
    const flags = [
      `${flag}cacert=${path('ca.pem')}`,
      `${flag}cert=${path('client.pem')}`,
      `${flag}key=${path('client.key')}`,
    ]
    return { url: nodes[0]!.plan.secureUrl!, flags, client: clientOf(t, endpoints) }
  }
  const [source, destination] = [await secured('--'), await secured('--dest-')]
  await put(source.client, 'key')
  const argv = [destination.url, `--endpoints=${source.url}`, ...source.flags]
  t.match(await kvorum('switch-over', ...argv), { status: 1, stderr: /destination: .*certificate/s })
  t.equal(await switchOver(t, [...argv, ...destination.flags]), 2)
  t.ok(await has(destination.client, 'key'))
})
