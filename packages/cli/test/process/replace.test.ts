import { renameSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { etcdContentsOf } from './contents.js'
import { kvorumAsEtcd, type Place } from './places.js'
import { etcdctl, kvorum, skipWithoutEtcd, succeeds, temporaryDirectory } from './realEtcd.js'
import {
  allThere,
  APP,
  clientOf,
  clusterOf,
  etcdOf,
  restored,
  ROOT,
  SOME,
  stopEtcd,
  unnoticed,
} from './replacement.js'
import { steadyClients } from './steadyClients.js'
import { holds } from './until.js'

t.setTimeout(300_000)

/** What a file, or the data directory of an etcd, says of itself. */
async function revisionIn(t: Test, path: string): Promise<number> {
  const said = await succeeds(t, kvorum('snapshot', 'status', path, '-w', 'json'), 'snapshot status')
  return (JSON.parse(said) as { revision: number }).revision
}

/** A new data directory where the old one was. */
async function replaceData(t: Test, place: Place, file: string, revision: number) {
  const old = `${place.dataDir}.old`
  renameSync(place.dataDir, old)
  t.equal(await revisionIn(t, old), revision, 'nothing has changed since the snapshot')
  const said = await restored(t, place, file)
  t.match(said, `(revision ${revision}, `, 'and the restore says the same')
}

/** The steps are those of docs/operate/from-etcd.md. */
t.test('a cluster of etcd becomes one of kvorum', { skip: skipWithoutEtcd }, async t => {
  const directory = temporaryDirectory(t)
  const { places, endpoints, compacted } = await etcdOf(t, directory)
  const root = clientOf(t, endpoints, ROOT)
  const clients = await steadyClients(t, endpoints, APP)
  const { writer, npm, renewals } = clients
  writer.go()
  await writer.wrote(SOME)

  await writer.pause()
  const file = join(directory, 'etcd.db')
  const save = etcdctl(endpoints[0]!, `--user=${ROOT.username}:${ROOT.password}`, 'snapshot', 'save', file)
  await succeeds(t, save, 'etcdctl snapshot save')
  const before = { contents: await etcdContentsOf(root, compacted), cluster: await clusterOf(root) }
  // This makes etcd write its database file, whose revision is compared below.
  for (const endpoint of endpoints)
    await clientOf(t, [endpoint], ROOT).call('etcdserverpb.Maintenance/Defragment', {})
  await stopEtcd(places)
  const renewed = renewals()
  const revision = await revisionIn(t, file)
  await Promise.all(places.map(place => replaceData(t, place, file, revision)))
  const programs = kvorumAsEtcd(join(directory, 'bin'))
  for (const place of places) place.start(programs)
  for (const place of places) await place.healthy()

  t.same(await clusterOf(root), before.cluster, 'the ids, names and addresses that clients know')
  t.same(await etcdContentsOf(root, compacted), before.contents, 'keys, history, leases, users and roles')
  writer.go()
  await writer.wrote(SOME)
  await writer.pause()
  await holds('the lease to be renewed again', () => renewals() > renewed)
  t.same(writer.failures, [], 'no write failed')
  await unnoticed(t, clients)
  await allThere(t, root, writer)
  const last = writer.acknowledged.at(-1)!
  t.equal(await npm.get(last.key).string(), last.value, 'npm etcd3 goes on')
  t.equal((await npm.getAll().prefix('locks/deploy/').keys()).length, 1, 'the lock is held')
})
