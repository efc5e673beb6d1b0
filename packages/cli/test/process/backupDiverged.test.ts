import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Cluster } from './cluster.js'
import { kvorum, temporaryDirectory } from './realEtcd.js'

t.setTimeout(300_000)

t.test('After two directories have failed in turn, the advice brings the backup back', async t => {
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
