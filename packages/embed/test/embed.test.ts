import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { networkInterfaces, tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { connect, type KvorumError } from '@kvorum/client'
import { startCluster, startNode, type EmbeddedNode } from '@kvorum/embed'

t.setTimeout(120_000)

t.test('a node without a port keeps its data, and answers like any other', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-embed-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const dataDir = join(directory, 'data')
  {
    await using node = await startNode({ dataDir })
    t.same(node.addresses, [])
    const watch = node.db.watch({ prefix: 'a' })
    await watch.started
    await node.db.put('a', '1')
    for await (const event of watch) {
      t.equal(event.entry.text(), '1')
      break
    }
    await using lock = await node.db.lock('l')
    await node.db.fenced(lock).put('b', '2')
    await t.rejects(node.db.put('a', '1', { lease: 77n }), {
      code: 'ERR_KV_LEASE_NOT_FOUND',
      outcome: 'notApplied',
    })
    t.match(await node.db.members(), [{ peerUrls: ['http://localhost:2380'] }])
  }
  await using again = await startNode({ flags: { 'data-dir': dataDir } })
  t.same(
    (await again.db.range({ all: true })).entries.map(entry => entry.name),
    ['a', 'b'],
  )
})

t.test('serializable reads wait for no turn, and a loop of them does not stop the node', async t => {
  await using node = await startNode()
  const read = async (): Promise<string | undefined> =>
    (await node.db.get('k', { serializable: true }))?.text()
  await node.db.put('k', '1')
  let hasWaited = false
  setImmediate(() => (hasWaited = true))
  for (let i = 0; i < 20; i++) t.equal(await read(), '1')
  t.notOk(hasWaited, 'the event loop did not go round')

  const put = node.db.put('k', '2')
  while ((await read()) !== '2');
  await put
})

t.test('three nodes in one process go on when one of them is closed, and take it back', async t => {
  await using cluster = await startCluster()
  const [first, second] = cluster.nodes as [EmbeddedNode, EmbeddedNode]
  await first.db.put('k', '1', { timeoutMs: Infinity })
  t.equal((await second.db.get('k'))?.text(), '1')
  t.equal((await first.db.members()).length, 3)
  await first.close()
  await first.closed
  await second.db.put('k', '2', { timeoutMs: 60_000 })
  await t.rejects(first.db.get('k'), { code: 'ERR_KV_CLOSED' })
  const again = await cluster.restart(0)
  t.equal((await again.db.get('k', { timeoutMs: 60_000 }))?.text(), '2')
  await t.rejects(cluster.restart(3), { code: 'ERR_KV_INVALID_ARGUMENT' })
})

t.test('if closing fails, the node still shuts down, and closed rejects', async t => {
  const dataDir = t.testdir()
  const node = await startNode({ dataDir })
  await node.db.put('k', 'v', { timeoutMs: 60_000 })
  const close = node.db.close.bind(node.db)
  node.db.close = () => close().then(() => Promise.reject(new Error('a test')))
  await t.rejects(node.close(), { message: 'a test' })
  await t.rejects(node.closed, { code: 'ERR_KV_NODE_FAILED', message: /did not shut down cleanly.*a test/ })
  await using again = await startNode({ dataDir })
  t.equal((await again.db.get('k', { timeoutMs: 60_000 }))?.text(), 'v')
})

t.test('if closing fails, a temporary directory is still deleted', async t => {
  const parent = t.testdir()
  const { TMPDIR } = process.env
  process.env['TMPDIR'] = parent
  t.teardown(
    () => void (TMPDIR === undefined ? delete process.env['TMPDIR'] : (process.env['TMPDIR'] = TMPDIR)),
  )
  const node = await startNode()
  t.equal(readdirSync(parent).length, 1)
  const close = node.db.close.bind(node.db)
  node.db.close = () => close().then(() => Promise.reject(new Error('a test')))
  await t.rejects(node.close(), { message: 'a test' })
  t.same(readdirSync(parent), [])
})

/** Until the member has counted, and heard of what the others wrote. */
async function refuses({ db }: EmbeddedNode): Promise<void> {
  for (;;) {
    const error = await db.put('q/more', '', { timeoutMs: 60_000 }).then(
      () => null,
      (error: unknown) => error as KvorumError,
    )
    if (error?.code === 'ERR_KV_QUOTA_EXCEEDED') return
    if (error !== null) throw error
    await db.delete('q/more')
  }
}

t.test('every member keeps the quotas, and what is deleted at one makes room at all', async t => {
  await using cluster = await startCluster({ flags: { quotas: 'prefix:q/=3keys' } })
  const nodes = cluster.nodes as readonly EmbeddedNode[]
  for (const key of ['q/0', 'q/1', 'q/2']) await cluster.db.put(key, '', { timeoutMs: 60_000 })
  for (const node of nodes) await refuses(node)
  for (let round = 0; round < 9; round++) {
    await nodes[round % 3]!.db.delete(`q/${round}`)
    await nodes[(round + 1) % 3]!.db.put(`q/${round + 3}`, '')
  }
  t.equal((await cluster.db.range({ prefix: 'q/' })).entries.length, 3)
  await nodes[0]!.close()
  await refuses(nodes[1]!)
  await refuses(await cluster.restart(0))
})

t.test('answers of any size, calls that are given up, and clients outside', async t => {
  await using node = await startNode({ flags: { 'listen-client-urls': 'http://127.0.0.1:0' } })
  const { db } = node
  const value = Buffer.alloc(100_000, 'x')
  await Promise.all(Array.from({ length: 200 }, (_, at) => db.put(`large/${at}`, value)))
  t.equal((await db.range({ prefix: 'large/' })).entries.length, 200)
  const aborted = AbortSignal.abort(new Error('enough'))
  await t.rejects(db.get('k', { signal: aborted }), { message: 'enough' })
  const giving = new AbortController()
  const waiting = db.lock('l').then(() => db.lock('l', { signal: giving.signal }))
  setImmediate(() => giving.abort(new Error('enough')))
  await t.rejects(waiting, { message: 'enough' })
  await using outside = await connect({ endpoints: node.addresses })
  t.equal(await outside.count({ prefix: 'large/' }), 200)
})

t.test('what cannot start says why, and what cannot go on ends no process', async t => {
  await t.rejects(startNode({ flags: { 'heartbeat-intervall': 1 } }), {
    code: 'ERR_KV_INVALID_ARGUMENT',
    message: /heartbeat-interval/,
  })
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-embed-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const dataDir = join(directory, 'data')
  await using node = await startNode({ dataDir })
  await t.rejects(startNode({ dataDir }), { message: /in use|another process|already/i })
  await node.db.put('still', 'here')
})

t.test('closing a cluster also closes a node that is being restarted', async t => {
  const cluster = await startCluster({ nodes: 1 })
  const restarting = cluster.restart(0)
  await cluster.close()
  await using node = await restarting
  await t.rejects(node.db.get('k'), { code: 'ERR_KV_CLOSED' })
})

const hasIpv6 = Object.values(networkInterfaces()).some(each =>
  each?.some(({ address }) => address === '::1'),
)

t.test('an IPv6 address of a node works as an endpoint', { skip: !hasIpv6 }, async t => {
  await using node = await startNode({ flags: { 'listen-client-urls': 'http://[::1]:0' } })
  await using outside = await connect({ endpoints: node.addresses })
  t.equal(await outside.get('k'), null)
})

t.test('a cluster whose data has been deleted starts no node again', async t => {
  const cluster = await startCluster({ nodes: 1 })
  t.teardown(() => cluster.close())
  await cluster.close()
  await t.rejects(cluster.restart(0), { code: 'ERR_KV_CLOSED' })
})

t.test('two restarts of one node take turns', async t => {
  await using cluster = await startCluster({ nodes: 1 })
  await cluster.db.put('k', 'v', { timeoutMs: 60_000 })
  const [, last] = await Promise.all([cluster.restart(0), cluster.restart(0)])
  t.equal(cluster.nodes[0], last)
  t.equal((await cluster.db.get('k', { timeoutMs: 60_000 }))?.text(), 'v')
})

t.test('a node listens where its configuration file says, and nowhere else', async t => {
  const directory = t.testdir()
  const flags = { 'config-file': join(directory, 'node.yaml') }
  const configure = (line: string): void =>
    writeFileSync(flags['config-file'], `data-dir: ${join(directory, 'data')}\n${line}\n`)
  const addresses = async (): Promise<readonly string[]> => {
    await using node = await startNode({ flags })
    return node.addresses
  }
  configure('')
  const ignored = { code: 'ERR_KV_INVALID_ARGUMENT', message: /would be ignored/ }
  await t.rejects(startNode({ flags, dataDir: join(directory, 'other') }), ignored)
  await t.rejects(startCluster({ flags }), ignored)
  t.strictSame(await addresses(), [])
  configure('listen-client-urls: http://127.0.0.1:0')
  t.match(await addresses(), [/^127\.0\.0\.1:\d+$/])
  const taken = createServer().listen(0, '127.0.0.1')
  t.teardown(() => void taken.close())
  await once(taken, 'listening')
  configure(`listen-peer-urls: http://127.0.0.1:${(taken.address() as AddressInfo).port}`)
  await t.rejects(addresses(), { message: /in use/ }, 'it tries to listen for peers')
})

t.test('a cluster needs a whole number of nodes, and at least one', async t => {
  for (const nodes of [0, -1, 1.5, NaN]) {
    const closed = startCluster({ nodes }).then(cluster => cluster.close())
    await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message: /at least 1/ })
  }
})

t.test('a misspelt directory option is refused, since the data would be discarded', async t => {
  const node = startNode({ datadir: 'data' } as object).then(started => started.close())
  await t.rejects(node, { code: 'ERR_KV_INVALID_ARGUMENT', message: /Did you mean dataDir\?/ })
  const cluster = startCluster({ nodes: 1, dataDir: 'data' } as object).then(started => started.close())
  await t.rejects(cluster, { code: 'ERR_KV_INVALID_ARGUMENT', message: /cannot have "dataDir".*directory/ })
})

t.test('a cluster is started again only with the number of nodes that it has', async t => {
  const directory = t.testdir()
  const start = (nodes: number): Promise<void> =>
    startCluster({ directory, nodes }).then(cluster => cluster.close())
  await start(2)
  for (const nodes of [1, 3])
    await t.rejects(start(nodes), {
      code: 'ERR_KV_INVALID_ARGUMENT',
      message: `created with nodes: 2, not ${nodes}`,
    })
  t.same(readdirSync(directory), ['node-0', 'node-1'])
  await t.resolves(start(2))
})

t.test('a data directory that is not text is refused', async t => {
  const directory = t.testdir()
  const before = process.cwd()
  process.chdir(directory)
  const rows: readonly (readonly [object, RegExp])[] = [
    [{ dataDir: pathToFileURL('data') }, /not a URL; convert it with fileURLToPath/],
    [{ dataDir: null }, /must be a path as text, not null/],
    [{ flags: { 'data-dir': undefined } }, /must be a path as text, not undefined/],
  ]
  for (const [options, message] of rows) {
    const closed = startNode(options).then(node => node.close())
    await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message })
  }
  for (const wrong of [pathToFileURL('data'), null, true]) {
    const closed = startCluster({ directory: wrong } as object).then(cluster => cluster.close())
    await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message: /must be a path as text/ })
  }
  process.chdir(before)
})

t.test('flags that are not an object are refused', async t => {
  for (const flags of [null, '--name=a', ['--name=a']])
    for (const start of [startNode, startCluster]) {
      const closed = start({ flags } as object).then(started => started.close())
      await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message: /flags must be an object/ })
    }
})

t.test('a flag without a value is refused, and not taken for the text "undefined"', async t => {
  const directory = t.testdir()
  const before = process.cwd()
  process.chdir(directory)
  const rows: readonly (readonly [object, RegExp])[] = [
    [{ 'wal-dir': undefined }, /the flag wal-dir is undefined; leave it out/],
    [{ 'backup-dirs': null }, /the flag backup-dirs is null; leave it out/],
  ]
  for (const [flags, message] of rows)
    for (const start of [startNode, startCluster]) {
      const closed = start({ flags } as object).then(started => started.close())
      await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message })
    }
  process.chdir(before)
})

t.test('options that are not an object are refused', async t => {
  const refused = { code: 'ERR_KV_INVALID_ARGUMENT', message: /must be an object; valid names are/ }
  await t.rejects(startNode('./data' as never), refused)
  await t.rejects(
    startCluster(5 as never).then(cluster => cluster.close()),
    refused,
  )
})

t.test('a cluster refuses the flag data-dir, since the data would be discarded', async t => {
  const closed = startCluster({ nodes: 1, flags: { 'data-dir': 'data' } }).then(cluster => cluster.close())
  await t.rejects(closed, { code: 'ERR_KV_INVALID_ARGUMENT', message: /use the option directory/ })
})

t.test('a logger without methods is refused before a node calls it', async t => {
  const options: object = { logger: () => undefined }
  const refused = { code: 'ERR_KV_INVALID_ARGUMENT', message: /logger must have the methods/ }
  await t.rejects(startNode(options), refused)
  await t.rejects(startCluster(options), refused)
})

t.test('with a user, the client of a node works before and after authentication is enabled', async t => {
  const auth = { username: 'root', password: 'secret' }
  await using cluster = await startCluster({ auth })
  const { users } = cluster.db
  await users.addRole('root')
  await users.add('root', { password: 'secret', roles: ['root'] })
  await users.enable()
  await cluster.db.put('k', 'v')
  for (const { db } of [await cluster.restart(1), cluster.nodes[2]!])
    t.equal((await db.get('k'))?.text(), 'v')
  const invalid = { auth: { username: 'root', password: undefined as never } }
  await t.rejects(startNode(invalid), { code: 'ERR_KV_INVALID_ARGUMENT' })
  await t.rejects(startCluster(invalid), { code: 'ERR_KV_INVALID_ARGUMENT' })
})

t.test('a cluster can lose a node as soon as it has started', async t => {
  const warnings: string[] = []
  const quiet = (): void => undefined
  const logger = {
    debug: quiet,
    info: quiet,
    error: quiet,
    warn: (_: object, text: string) => void warnings.push(text),
  }
  for (const at of [1, 2, 1, 2]) {
    await using cluster = await startCluster({ logger })
    await cluster.nodes[at]!.close()
    await t.resolves(cluster.db.put('k', 'v'))
  }
  t.notMatch(warnings.join(), /NOT ENCRYPTED/, 'its nodes talk in memory')
})

t.test('the port for metrics is not among the addresses for clients', async t => {
  const flags = { 'listen-client-urls': 'http://127.0.0.1:0', 'listen-metrics-urls': 'http://127.0.0.2:0' }
  await using node = await startNode({ flags })
  t.match(node.addresses.join(), /^127\.0\.0\.1:\d+$/)
})
