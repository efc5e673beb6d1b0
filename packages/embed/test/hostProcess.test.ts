import cluster, { type Worker } from 'node:cluster'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { KvorumClient } from '@kvorum/client'
import { startCluster, startNode } from '@kvorum/embed'

/** What the program around an embedded node may do. */

t.setTimeout(120_000)

/** A new folder that is the working directory until the test ends. */
function enterFolder(t: Test): string {
  const before = process.cwd()
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-embed-'))
  process.chdir(folder)
  t.teardown(() => {
    process.chdir(before)
    rmSync(folder, { recursive: true })
  })
  return folder
}

/** More than a file of the log holds. */
async function fillLogFile(db: KvorumClient): Promise<void> {
  for (let count = 0; count < 80; count++) await db.put('k', Buffer.alloc(1_000_000))
}

t.test('relative paths keep their meaning when the working directory changes', async t => {
  enterFolder(t)
  await using node = await startNode({ dataDir: 'node', flags: { 'wal-dir': 'log' } })
  await using nodes = await startCluster({ nodes: 1, directory: 'nodes' })
  await nodes.db.put('k', 'v')
  mkdirSync('elsewhere')
  process.chdir('elsewhere')
  await t.resolves(fillLogFile(node.db))
  t.equal((await (await nodes.restart(0)).db.get('k'))?.text(), 'v')
})

t.test('a node that fails says why, also in its calls, and leaves the process running', async t => {
  enterFolder(t)
  await using node = await startNode({ dataDir: 'node' })
  renameSync('node', 'moved')
  await t.rejects(fillLogFile(node.db))
  const failure = await node.closed.catch((error: unknown) => error)
  t.match(failure, { code: 'ERR_KV_NODE_FAILED', message: /ENOENT/ })
  await t.rejects(node.db.get('k'), { code: 'ERR_KV_CLOSED', message: /its node failed: .*ENOENT/ })
})

t.test('when closed rejects, another node can use the directory', async t => {
  enterFolder(t)
  await using node = await startNode({ dataDir: 'node' })
  await node.db.put('kept', 'v')
  renameSync('node', 'moved')
  const restarted = node.closed.catch(() => {
    renameSync('moved', 'node')
    return startNode({ dataDir: 'node' })
  })
  const [, next] = await Promise.all([t.rejects(fillLogFile(node.db)), restarted])
  await using again = next!
  t.equal((await again.db.get('kept'))?.text(), 'v')
})

const WORKER = `
import { startNode } from '${import.meta.resolve('@kvorum/embed')}'
const flags = { 'listen-client-urls': 'http://' + process.env.ADDRESS, 'advertise-client-urls': 'http://127.0.0.1:1' }
startNode({ dataDir: 'node-' + process.pid, flags }).then(
  node => process.send(node.addresses[0]),
  error => process.send(error.message),
)`

t.test('nodes in the workers of node:cluster do not share a port', async t => {
  const exec = join(enterFolder(t), 'worker.mjs')
  writeFileSync(exec, WORKER)
  cluster.setupPrimary({ exec, execArgv: [] })
  const workers: Worker[] = []
  const start = async (address: string): Promise<string> => {
    workers.push(cluster.fork({ ADDRESS: address }))
    return ((await once(workers.at(-1)!, 'message')) as [string])[0]
  }
  try {
    const address = await start(`127.0.0.1:${await freePort()}`)
    t.match(await start(address), /in use/)
  } finally {
    for (const worker of workers) worker.process.kill('SIGKILL')
    await Promise.all(workers.map(worker => once(worker, 'exit')))
  }
})

async function freePort(): Promise<string> {
  await using node = await startNode({ flags: { 'listen-client-urls': 'http://127.0.0.1:0' } })
  return node.addresses[0]!.split(':')[1]!
}
