import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { RawClient } from '@kvorum/client'
import { leaseId } from '@kvorum/model'
import { REAL_ETCD, threePlaces, type Place } from './places.js'
import { etcdctl, kvorum, succeeds } from './realEtcd.js'
import type { Clients, Login, Writer } from './steadyClients.js'
import { holds } from './until.js'

export const ROOT: Login = { username: 'root', password: 'secret of root' }
export const APP: Login = { username: 'app', password: 'secret of app' }
/** Writes, before and after. */
export const SOME = 30

export const clientOf = (t: Test, endpoints: readonly string[], auth?: Login): RawClient => {
  const client = new RawClient({ endpoints, timeoutMs: 60_000, ...(auth === undefined ? {} : { auth }) })
  t.teardown(() => client.close())
  return client
}

/** Keys with several versions, deleted ones, leases, a compaction, users and roles. The revision it was compacted at. */
async function fill(t: Test, endpoint: string): Promise<number> {
  const client = clientOf(t, [endpoint])
  const put = (key: string, value: string, lease = 0n) =>
    client.call('etcdserverpb.KV/Put', {
      key: Buffer.from(key),
      value: Buffer.from(value),
      lease: leaseId(lease),
    })
  for (const id of [0x1234n, 0x7777n])
    await client.call('etcdserverpb.Lease/LeaseGrant', { ID: leaseId(id), TTL: 5000 })
  for (let i = 0; i < 60; i++) await put(`config/${i % 17}`, `version ${i}`, i % 5 === 0 ? 0x1234n : 0n)
  const { header } = await put('config/7', '', 0x7777n)
  await client.call('etcdserverpb.KV/Compact', { revision: header!.revision - 20, physical: true })
  await client.call('etcdserverpb.KV/DeleteRange', { key: Buffer.from('config/3') })
  const ask = (...argv: string[]) => succeeds(t, etcdctl(endpoint, ...argv), argv.join(' '))
  await ask('role', 'add', 'application')
  for (const prefix of ['app/', 'services/', 'locks/', 'offices/'])
    await ask('role', 'grant-permission', 'application', '--prefix', 'readwrite', prefix)
  for (const { username, password } of [ROOT, APP]) await ask('user', 'add', `${username}:${password}`)
  await ask('user', 'grant-role', 'root', 'root')
  await ask('user', 'grant-role', 'app', 'application')
  await ask('auth', 'enable')
  return header!.revision - 20
}

/** What clients see of the cluster itself. */
export async function clusterOf(client: RawClient): Promise<unknown> {
  const { header, members } = await client.call('etcdserverpb.Cluster/MemberList', {})
  return { cluster: header!.cluster_id, members: [...members].sort((a, b) => (a.ID < b.ID ? -1 : 1)) }
}

/** A real etcd on three places, with something in it, and since when it has its history. */
export async function etcdOf(t: Test, directory: string, more: readonly string[] = []) {
  const places = await threePlaces(t, directory, more)
  for (const place of places) place.start(REAL_ETCD)
  for (const place of places) await place.healthy()
  const endpoints = places.map(place => place.clientUrl)
  const compacted = await fill(t, endpoints[0]!)
  return { places, endpoints, compacted }
}

/**
 * All in the same moment. After SIGTERM a leader may go on alone for seven seconds, looking for a successor, and it cancels the
 * watches of etcdctl meanwhile.
 */
export const stopEtcd = (places: readonly Place[]): Promise<unknown> =>
  Promise.all(places.map(place => place.stop('SIGKILL')))

const RESTORE_FLAGS = [
  'name',
  'data-dir',
  'initial-cluster',
  'initial-cluster-token',
  'initial-advertise-peer-urls',
]

/** What the command prints that makes a member's new data directory of a snapshot, or of an etcd's directory. */
export function restored(t: Test, { flags }: Place, source: string, ...more: string[]): Promise<string> {
  const taken = flags.filter(flag => RESTORE_FLAGS.includes(flag.slice(2, flag.indexOf('='))))
  return succeeds(t, kvorum('snapshot', 'restore', source, ...taken, ...more), 'snapshot restore')
}

/** Every acknowledged write is there, at its own revision. */
export async function allThere(t: Test, root: RawClient, { acknowledged }: Writer): Promise<void> {
  const revisions = acknowledged.map(({ revision }) => revision)
  t.ok(
    revisions.every((revision, at) => at === 0 || revision > revisions[at - 1]!),
    'revisions only go up',
  )
  const wrong: string[] = []
  for (const { key, value, revision } of acknowledged) {
    const { kvs } = await root.call('etcdserverpb.KV/Range', { key: Buffer.from(key), revision })
    if (kvs[0]?.mod_revision !== revision || Buffer.from(kvs[0].value).toString() !== value)
      wrong.push(`${key} ${value} at ${revision}`)
  }
  t.same(wrong, [], 'every acknowledged write is there')
}

export async function unnoticed(t: Test, { writer, watched, sessions, lost }: Clients): Promise<void> {
  const written = writer.acknowledged.map(({ key, value }) => `${key} ${value}`)
  const acknowledged = new Set(written)
  for (const [name, seen] of Object.entries(watched)) {
    await holds(`the last write in the watch of ${name}`, () => seen().includes(written.at(-1)!))
    t.same(
      seen().filter(write => acknowledged.has(write)),
      written,
      `${name} saw every write once, and in order`,
    )
  }
  t.same(lost, [], 'no watch ended')
  for (const [name, session] of Object.entries(sessions))
    t.equal(session.status, null, `${name} goes on: ${session.text}`)
}

/** The flag for tokens that any server takes that has the same keys. */
export function webTokens(directory: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  const [pub, priv] = [join(directory, 'jwt.pub'), join(directory, 'jwt.key')]
  writeFileSync(pub, publicKey.export({ type: 'spki', format: 'pem' }))
  writeFileSync(priv, privateKey.export({ type: 'pkcs1', format: 'pem' }))
  return `--auth-token=jwt,pub-key=${pub},priv-key=${priv},sign-method=RS256,ttl=10m`
}
