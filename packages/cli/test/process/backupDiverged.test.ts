import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { kvorum, temporaryDirectory } from './realEtcd.js'

t.setTimeout(300_000)

/** Directory `one` ends at revision 3, and `two` at revision 2, in files of the same name. */
async function failedInTurn(t: Test) {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const endpoints = `--endpoints=${cluster.endpoints.join()}`
  const directory = temporaryDirectory(t)
  const [one, two, empty] = [join(directory, '1'), join(directory, '2'), join(directory, '3')]
  const take = (...paths: string[]): ReturnType<typeof kvorum> =>
    kvorum('backup', ...paths, '--parity=1', endpoints)
  await take(one, two)
  for (const path of [one, two]) {
    renameSync(path, `${path}.away`)
    writeFileSync(path, '')
    await kvorum('put', 'app', path, endpoints)
    t.match(await take(one, two), { status: 0, stdout: /^000002-changes.db/ })
    rmSync(path)
    renameSync(`${path}.away`, path)
  }
  return { directory, one, two, empty, take }
}

t.test('After two directories have failed in turn, the advice brings the backup back', async t => {
  const { one, two, empty, take } = await failedInTurn(t)
  t.match(await take(one, two), {
    status: 1,
    stderr: `Use an empty directory in place of ${two}, and fill it with kvorum backup verify --repair`,
  })
  t.match(await kvorum('backup', 'verify', one, empty, '--repair'), { status: 0 })
  t.match(await take(one, empty), { status: 0, stdout: /^000003-changes.db/, stderr: /^$/ })
  t.match(await kvorum('backup', 'verify', one, empty), {
    status: 0,
    stdout: /Revisions 1 to 3 can be restored/,
  })
})

t.test('A restore does not pass off the older of two directories as the newest state', async t => {
  const { directory, one, two } = await failedInTurn(t)
  let count = 0
  const restore = (...argv: string[]): ReturnType<typeof kvorum> =>
    kvorum('backup', 'restore', ...argv, `--data-dir=${join(directory, `restored-${count++}`)}`)
  t.match(await restore(two, one), { status: 1, stderr: `${one} has a newer state` })
  t.match(await restore(two, one, '--at=2'), {
    status: 0,
    stderr: `Warning: ${one} has a different 000002-changes.db`,
  })
  t.match(await restore(one), { status: 0, stderr: /^Restoring revision 3/ })
  t.match(await restore(one, two), { status: 0, stderr: /Restoring revision 3/ })
})
