import { randomBytes } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { connect, op, type KvorumClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { damage } from './damaging.js'
import { kvorum, succeeds, temporaryDirectory } from './realEtcd.js'
import { restoreSettings } from './restoreSettings.js'
import { holds } from './until.js'

t.setTimeout(300_000)

const SECRET = 'nobody-reads-this'

/** Both keys change together, and are in different shards. */
async function count(client: KvorumClient, to: number): Promise<number> {
  const text = `${SECRET} ${to}`
  const { revision } = await client.txn().do(op.put('app', text), op.put('zoo', text)).commit()
  return revision
}

/** Writes all the time, until it is told to stop; what it wrote last. */
function startCounting(client: KvorumClient): () => Promise<number> {
  let [goesOn, last] = [true, 0]
  const counting = (async () => {
    while (goesOn) await count(client, ++last)
  })()
  return async () => {
    goesOn = false
    await counting
    return last
  }
}

/** All that a new cluster of one has, made of a backup. */
async function restored(t: Test, ...argv: string[]): Promise<{ texts: string[]; revision: number }> {
  const cluster = await Cluster.create(t, { nodes: 1 })
  const [node] = cluster.nodes
  await succeeds(t, kvorum('backup', 'restore', ...argv, ...restoreSettings(node!)), 'kvorum backup restore')
  node!.start({ flags: argv.filter(each => each.startsWith('--encryption-key-file=')) })
  await cluster.healthy()
  const client = await connect({ endpoints: cluster.endpoints })
  const { entries, revision } = await client.range({ all: true })
  const shards = async (): Promise<string> =>
    (await kvorum('shard', 'list', `--endpoints=${cluster.endpoints.join()}`)).stdout
  const wanted = argv.some(each => each.startsWith('--split-keys=')) ? 2 : 1
  await holds(
    'the shards that were asked for',
    async () => (await shards()).trim().split('\n').length === wanted,
  )
  await client.close()
  await node!.stop('SIGTERM')
  return { texts: entries.map(entry => `${entry.name} ${entry.text()}`), revision }
}

t.test('A backup under load, over several shards, goes back to any moment', async t => {
  const cluster = await Cluster.start(t, { flags: ['--initial-split-keys=m'] })
  const directory = temporaryDirectory(t)
  const [backup, keyFile] = [join(directory, 'backup'), join(directory, 'backup.key')]
  writeFileSync(keyFile, randomBytes(32).toString('base64'))
  const key = `--encryption-key-file=${keyFile}`
  const take = (...argv: string[]): Promise<string> =>
    succeeds(
      t,
      kvorum('backup', backup, key, `--endpoints=${cluster.endpoints.join()}`, ...argv),
      'kvorum backup',
    )
  const client = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => client.close())

  const stopCounting = startCounting(client)
  t.match(await take(), /^000001-full.db .* everything/)
  await (await cluster.leader()).stop('SIGKILL')
  t.match(await take(), /^000002-changes.db .* changes since/)
  for (const node of cluster.nodes) if (!node.runs) node.start()
  await cluster.healthy()
  const last = await stopCounting()
  const known = await count(client, last + 1)
  await holds('the members to note the time', async () => {
    const { stdout } = await kvorum('get', 'zoo', '--at=0s', `--endpoints=${cluster.endpoints.join()}`)
    return stdout.includes(`${SECRET} ${last + 1}\n`)
  })
  const moment = new Date().toISOString()
  await client.put('app', 'a mistake')
  const newest = await client.put('new', 'x')
  t.match(await take(), /^000003-changes.db/)
  await client.compact(newest.revision)
  await client.put('new', 'y')
  t.match(await take(), /^000004-changes.db/, 'nothing that was compacted is missing')
  await succeeds(
    t,
    kvorum('snapshot', 'save', join(directory, 'snapshot.db'), `--endpoints=${cluster.endpoints[0]!}`),
    'finished backups leave room for a snapshot',
  )

  t.match(
    await succeeds(t, kvorum('backup', 'verify', backup, key), 'kvorum backup verify'),
    /can be restored/,
  )
  for (const name of readdirSync(backup)) t.notOk(readFileSync(join(backup, name)).includes(SECRET), name)
  const wanted = [`app ${SECRET} ${last + 1}`, `zoo ${SECRET} ${last + 1}`]
  const atTime = await restored(t, backup, key, `--at=${moment}`)
  t.strictSame(atTime.texts, wanted)
  t.ok(atTime.revision > newest.revision + 1, 'no revision is given twice')
  t.strictSame((await restored(t, backup, key, `--at=${known}`, '--split-keys=m')).texts, wanted)
  t.strictSame((await restored(t, backup, key)).texts, ['app a mistake', 'new y', wanted[1]])

  const middle = join(backup, '000002-changes.db')
  t.match(await kvorum('snapshot', 'status', middle, key), {
    status: 0,
    stderr: /has only the changes since/,
  })
  writeFileSync(middle, readFileSync(middle).subarray(0, -1))
  const dataDir = join(directory, 'refused')
  t.match(await kvorum('backup', 'restore', backup, key, `--data-dir=${dataDir}`), {
    status: 1,
    stderr: '000002-changes.db is damaged or incomplete',
  })
  t.notOk(existsSync(dataDir), 'nothing is left in the way of another attempt')
  rmSync(join(backup, '000002.json'))
  const broken = await kvorum('backup', 'verify', backup, key)
  t.equal(broken.status, 1)
  t.match(broken.stderr, /File number 2 of the backup is missing/)

  const [alone, ...others] = cluster.nodes
  for (const node of others) await node.stop('SIGKILL')
  const stale = await kvorum('backup', join(directory, 'stale'), `--endpoints=${alone!.plan.clientUrl}`)
  t.match(stale, { status: 1, stdout: /^$/ }, 'a member without a majority makes no backup')
})

t.test('Six directories: shares are rebuilt, old files removed, and another history is refused', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const node = cluster.nodes[0]!
  const directory = temporaryDirectory(t)
  const paths = ['1', '2', '3', '4', '5', '6'].map(name => join(directory, name))
  const endpoints = `--endpoints=${node.plan.clientUrl}`
  const take = (...argv: string[]): ReturnType<typeof kvorum> =>
    kvorum('backup', ...paths, '--data=4', '--parity=2', endpoints, ...argv)
  await kvorum('put', 'app', 'one', endpoints)
  t.match(await take(), { status: 0, stdout: /^000001-full.db/ })
  t.match(await take('--full'), { status: 0, stdout: /^000002-full.db/ })
  await kvorum('put', 'app', 'two', endpoints)
  t.match(await take('--keep=0s'), {
    status: 0,
    stdout: /^000003-changes.db.*\nRemoved one file, up to 000001/,
  })

  rmSync(paths[0]!, { recursive: true })
  mkdirSync(paths[0]!)
  const share = join(
    paths[1]!,
    readdirSync(paths[1]!).find(name => name.startsWith('000002-full'))!,
  )
  damage(share, 100, 101, 1)
  t.match(await kvorum('backup', 'verify', ...paths), { status: 1, stderr: share })
  t.match(await kvorum('backup', 'verify', ...paths, '--repair'), { status: 0, stderr: /rebuilt/ })
  t.strictSame(await restored(t, ...paths.slice(0, 4), '--keep-revisions'), {
    texts: ['app two'],
    revision: 3,
  })

  await node.stop('SIGTERM')
  rmSync(node.plan.dataDir, { recursive: true })
  node.start()
  await node.healthy()
  for (const value of ['a', 'b', 'c']) await kvorum('put', 'app', value, endpoints)
  t.match(await take(), {
    status: 1,
    stderr: /Revision 3 of this cluster is not the one in 000003-changes.db/,
  })
})

t.test('A member backs up by itself, over directories of which one may be lost', async t => {
  const directory = temporaryDirectory(t)
  const paths = ['1', '2', '3'].map(name => join(directory, name))
  const flags = [
    `--backup-dirs=${paths.join()}`,
    '--backup-parity=1',
    '--backup-interval=1s',
    '--backup-keep=10s',
  ]
  const cluster = await Cluster.start(t, { nodes: 1, flags })
  const client = await connect({ endpoints: cluster.endpoints })
  await client.put('app', 'one')
  const folders = paths.map(path => join(path, cluster.nodes[0]!.plan.name))
  const files = async (): Promise<string> => (await kvorum('backup', 'list', ...folders)).stdout
  await holds('the put to be in the backup', async () => / revision 2 /.test(await files()))
  await client.close()
  rmSync(folders[1]!, { recursive: true })
  t.strictSame((await restored(t, folders[0]!, folders[2]!)).texts, ['app one'])
})

t.test(
  'A scheduled backup that has to leave out a directory is reported until it no longer does',
  async t => {
    const directory = temporaryDirectory(t)
    const link = join(directory, 'link')
    const pointTo = (target: string): void => {
      symlinkSync(target, `${link}.new`)
      renameSync(`${link}.new`, link)
    }
    mkdirSync(join(directory, 'disk'))
    writeFileSync(join(directory, 'file'), '')
    pointTo('disk')
    const paths = [join(directory, '1'), link, join(directory, '3')]
    const flags = [`--backup-dirs=${paths.join()}`, '--backup-parity=1', '--backup-interval=1s']
    const cluster = await Cluster.start(t, { nodes: 1, flags })
    const read = async (path: string): Promise<string> =>
      (await fetch(`${cluster.nodes[0]!.plan.clientUrl}${path}`)).text()
    pointTo('file')
    await holds('the finding', async () =>
      /"backupDegraded".*not in all directories: .*link/.test(await read('/cluster')),
    )
    t.match(await read('/metrics'), /^kvorum_backup_failing 1$/m)
    pointTo('disk')
    await holds('a complete backup', async () => /^kvorum_backup_failing 0$/m.test(await read('/metrics')))
  },
)
