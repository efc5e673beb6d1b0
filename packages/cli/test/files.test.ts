import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { run } from '#src/run.js'
import { record } from './fakes.js'

/** Restored into a real etcd, it answers HashKV with 502444875. */
const SNAPSHOT = new URL('../../test/golden/data/22b4c6c/snapshot.db.gz', import.meta.url)

function snapshotFile(t: Test): string {
  const file = join(t.testdir(), 'snapshot.db')
  writeFileSync(file, gunzipSync(readFileSync(SNAPSHOT)))
  return file
}

async function play(...argv: string[]) {
  const recorder = record()
  const status = await run(recorder.io, argv)
  return { status, out: recorder.out(), err: recorder.err() }
}

t.test('a snapshot file', async t => {
  const file = snapshotFile(t)
  t.match(await play('snapshot', 'status', file), { status: 0, out: '6fc8713a, 52, 59, 352 kB, \n' })
  t.match(JSON.parse((await play('snapshot', 'status', file, '-w', 'json')).out), {
    hash: 0x6fc8713a,
    revision: 52,
    totalKey: 59,
    version: '',
  })
  t.match(
    (await play('snapshot', 'status', file, '-w', 'fields')).out,
    /^"Hash" : 1875407162\n"Revision" : 52\n/,
  )
  t.match((await play('snapshot', 'status', file, '-w', 'table')).out, /\| TOTAL SIZE \| VERSION \|/)
})

t.test('the hash of its versions is the one of etcd', async t => {
  const file = snapshotFile(t)
  t.match(await play('hashkv', file), { status: 0, out: '502444875, 52, 20\n' })
  const json = await play('hashkv', file, '-w', 'json')
  t.strictSame(JSON.parse(json.out), { hash: 502444875, hashRevision: 52, compactRevision: 20 })
  t.match((await play('hashkv', file, '--rev', '30')).out, /^\d+, 30, 20\n$/)
  t.match(await play('hashkv', file, '--rev', '60'), { status: 1, err: /ends at revision 52, before 60/ })
  t.match(await play('hashkv', file, '--rev', '3'), {
    status: 1,
    err: /before revision 20, which was compacted/,
  })
})

t.test('data directories', async t => {
  const file = snapshotFile(t)
  const own = join(dirname(file), 'n1')
  t.equal((await play('snapshot', 'restore', file, '--data-dir', own)).status, 0)
  const status = await play('snapshot', 'status', own, '-w', 'json')
  t.match(JSON.parse(status.out), {
    memberId: /^[0-9a-f]+$/,
    starts: 0,
    groups: [{ group: 0 }, { group: 1 }],
  })
  t.match((await play('snapshot', 'status', own)).out, /^[0-9a-f]+, [0-9a-f]+, 0, 2, \d+, .*B\n$/)
  t.match(await play('defrag', '--data-dir', own), {
    status: 0,
    out: '',
    err: /needs no defragmentation/,
  })
  const migrated = await play('migrate', '--data-dir', own, '--target-version', '3.6')
  t.match(migrated, { status: 1, err: /needs no migration/ })

  const etcd = join(dirname(file), 'etcd')
  mkdirSync(join(etcd, 'member', 'snap'), { recursive: true })
  writeFileSync(join(etcd, 'member', 'snap', 'db'), gunzipSync(readFileSync(SNAPSHOT)))
  t.match((await play('snapshot', 'status', etcd)).out, /^6fc8713a, 52, /)
  t.match(await play('defrag', '--data-dir', etcd), { status: 1, err: /use etcdutl defrag, or convert it/ })
  t.match(await play('migrate', '--data-dir', etcd), {
    status: 1,
    err: /convert it with kvorum snapshot restore/,
  })
  t.match(await play('defrag', '--data-dir', dirname(file)), {
    status: 1,
    err: /not a data directory of kvorum or etcd/,
  })
})

t.test('--split-keys ignores spaces around a key, as --initial-split-keys does', async t => {
  const file = snapshotFile(t)
  const own = join(dirname(file), 'n1')
  t.equal((await play('snapshot', 'restore', file, '--data-dir', own, '--split-keys=g, p q ,')).status, 0)
  t.strictSame(JSON.parse(readFileSync(join(own, 'store-0', 'splits.json'), 'utf8')), ['g', 'p q'])
})

t.test('backup --keep 6M is refused: it may mean months', async t => {
  const { status, err } = await play('backup', join(t.testdir(), 'backup'), '--keep', '6M')
  t.equal(status, 1)
  t.match(err, /minutes as 6min.*months in days/)
})
