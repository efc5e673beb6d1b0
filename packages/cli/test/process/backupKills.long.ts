import { readdirSync, watch } from 'node:fs'
import { join } from 'node:path'
import { connect, op, type KvorumClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { kvorum, succeeds, temporaryDirectory } from './realEtcd.js'
import { restoreSettings } from './restoreSettings.js'
import type { ServerProcess } from './serverProcess.js'

t.setTimeout(900_000)

/** A backup file takes about this many changes of each directory. */
const CHANGES_PER_DIRECTORY = 6

const FINISHED = /^\d+(\.json|-(full|changes)\.db(\.share)?)$/

/** Two keys in different shards change together. */
async function count(client: KvorumClient, to: number): Promise<number> {
  const puts = [op.put('app', String(to)), op.put('zoo', String(to))]
  const { revision } = await client
    .txn()
    .do(...puts)
    .commit()
  return revision
}

/** Kills the member as soon as it has created, renamed or deleted this many backup files in the folders. */
async function killAfter(node: ServerProcess, folders: readonly string[], changes: number): Promise<void> {
  let seen = 0
  const watchers = folders.map(folder => watch(folder))
  await new Promise<void>(due => {
    for (const watcher of watchers)
      watcher.on('change', (kind, name) => {
        if (kind === 'rename' && name !== 'backup.lock' && ++seen === changes) due()
      })
  })
  await node.stop('SIGKILL')
  for (const watcher of watchers) watcher.close()
}

/** The two counters in a cluster that is restored from the folders. */
async function restoredCounts(t: Test, folders: readonly string[]): Promise<number[]> {
  const cluster = await Cluster.create(t, { nodes: 1 })
  const node = cluster.nodes[0]!
  await succeeds(t, kvorum('backup', 'restore', ...folders, ...restoreSettings(node)), 'backup restore')
  node.start()
  await cluster.healthy()
  const client = await connect({ endpoints: cluster.endpoints })
  const { entries } = await client.range({ all: true })
  await client.close()
  await node.stop('SIGKILL')
  return entries.map(entry => Number(entry.text()))
}

for (const names of [['1'], ['1', '2', '3']])
  t.test(`A member is killed while it writes backups to ${names.length} of its directories`, async t => {
    const directory = temporaryDirectory(t)
    const paths = names.map(name => join(directory, name))
    const flags = [
      `--backup-dirs=${paths.join()}`,
      `--backup-parity=${names.length === 1 ? 0 : 1}`,
      '--backup-interval=1s',
    ]
    const cluster = await Cluster.create(t, { flags: ['--initial-split-keys=m'] })
    const victim = cluster.nodes[0]!
    for (const node of cluster.nodes) node.start(node === victim ? { flags } : {})
    await cluster.healthy()
    const folders = paths.map(path => join(path, victim.plan.name))
    const client = await connect({ endpoints: cluster.others(victim).map(node => node.plan.clientUrl) })
    t.teardown(() => client.close())
    let last = 0
    const backedUp = async (): Promise<number> => {
      const revision = await count(client, ++last)
      await victim.logged(new RegExp(`"revision":${revision},.*Backup made`))
      return last
    }

    for (let changes = 1; changes <= CHANGES_PER_DIRECTORY * paths.length; changes++) {
      const safe = await backedUp()
      const killed = killAfter(victim, folders, changes)
      while (victim.runs) await count(client, ++last)
      await killed
      const [app, zoo] = await restoredCounts(t, folders)
      t.ok(app === zoo && app! >= safe, `killed after ${changes}: ${app} and ${zoo}, at least ${safe}`)
      victim.start({ flags })
      await cluster.healthy()
    }

    await backedUp()
    await victim.stop('SIGTERM')
    await succeeds(t, kvorum('backup', 'verify', ...folders), 'backup verify')
    t.same(await restoredCounts(t, folders), [last, last])
    const files = folders.flatMap(folder => readdirSync(folder))
    t.same(
      files.filter(name => !FINISHED.test(name)),
      [],
      'nothing unfinished is left',
    )
  })
