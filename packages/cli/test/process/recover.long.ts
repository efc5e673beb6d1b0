import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { connect, op, type KvorumClient } from '@kvorum/client'
import type { RecoveryRecord } from '@kvorum/server'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { kvorum, succeeds } from './realEtcd.js'
import { restoreSettings } from './restoreSettings.js'
import type { ServerProcess } from './serverProcess.js'
import { holds } from './until.js'

t.setTimeout(300_000)

const WRITERS = ['1', '2', '3', '4']

async function clientOf(t: Test, endpoints: readonly string[]): Promise<KvorumClient> {
  const client = await connect({ endpoints, timeoutMs: 60_000 })
  t.teardown(() => client.close())
  return client
}

const fingerprint = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map(name => join(directory, name))
    .map(path => (statSync(path).isFile() ? `${path} ${crc32(readFileSync(path))}` : path))

const recover = async (t: Test, ...argv: string[]): Promise<RecoveryRecord> =>
  JSON.parse(await succeeds(t, kvorum('recover', ...argv, '-w', 'json'), 'recover')) as RecoveryRecord

interface Restored {
  readonly node: ServerProcess
  readonly values: ReadonlyMap<string, string>
  readonly revision: number
}

async function restored(t: Test, file: string, ...flags: string[]): Promise<Restored> {
  const cluster = await Cluster.create(t, { nodes: 1 })
  const node = cluster.nodes[0]!
  await succeeds(t, kvorum('snapshot', 'restore', file, ...restoreSettings(node), ...flags), 'restore')
  node.start()
  await node.healthy()
  const { entries, revision } = await (await clientOf(t, cluster.endpoints)).range({ all: true })
  return { node, revision, values: new Map(entries.map(entry => [entry.name, entry.text()])) }
}

/** Writers count up, each in a key of the first and one of the last shard at once, until the client is closed. */
function countInPairs(client: KvorumClient): {
  acknowledged: Map<string, number>
  more: () => Promise<true>
} {
  const acknowledged = new Map<string, number>()
  let writes = 0
  const count = async (writer: string): Promise<void> => {
    for (let next = 1; ; next++, writes++) {
      await client.txn({ success: [op.put(`a${writer}`, `${next}`), op.put(`z${writer}`, `${next}`)] })
      acknowledged.set(writer, next)
    }
  }
  for (const writer of WRITERS) count(writer).catch(() => undefined)
  const more = (): Promise<true> => {
    const wanted = writes + 40
    return holds('more writes', () => writes >= wanted && acknowledged.size === WRITERS.length)
  }
  return { acknowledged, more }
}

t.test('members that were killed under transactions over several shards', async t => {
  const cluster = await Cluster.start(t, { flags: ['--initial-split-keys=g'] })
  const [behind, current] = cluster.nodes.map(({ plan }) => plan.dataDir) as [string, string]
  const client = await clientOf(t, cluster.endpoints)
  const { acknowledged, more } = countInPairs(client)
  await more()
  t.match(await kvorum('recover', current, '--plan'), {
    status: 1,
    stderr: /is in use\. Stop its member first/,
  })
  // A clean stop leaves no doubt that it has rows, however slow the machine is.
  await cluster.nodes[0]!.stop('SIGTERM')
  await more()
  const others = `--endpoints=${cluster.endpoints.slice(1).join()}`
  await succeeds(t, kvorum('shard', 'split', '--at=t', others, '--command-timeout=60s'), 'split')
  await more()
  await Promise.all(cluster.nodes.map(node => node.stop('SIGKILL')))
  await client.close()
  const before = fingerprint(current)

  await t.test('two of three have every write, though one has missed a split', async t => {
    const file = join(cluster.directory, 'two.db')
    const plan = await recover(t, behind, current, '--out', file)
    t.same(plan.lostMembers, ['n3'])
    t.match(plan.shards, [{ kind: 'complete', member: 'n2' }, { kind: 'complete' }, { member: 'n2' }])
    const { values, revision, node } = await restored(t, file, '--split-keys=g,t')
    await holds('three shards again', async () => {
      const { stdout } = await kvorum('shard', 'list', `--endpoints=${node.plan.clientUrl}`)
      return stdout.trim().split('\n').length === 3
    })
    for (const [writer, count] of acknowledged) {
      t.ok(Number(values.get(`a${writer}`)) >= count, 'nothing acknowledged is lost')
      t.equal(values.get(`z${writer}`), values.get(`a${writer}`), 'no transaction is torn')
    }
    t.ok(revision >= plan.revision + 1_000_000_000, 'no revision is given twice')
    t.same(JSON.parse(readFileSync(join(node.plan.dataDir, 'store-0', 'recovery.json'), 'utf8')), plan)
    t.match(await kvorum('events', `--endpoints=${node.plan.clientUrl}`), {
      stdout: /recovered after it lost its majority/,
    })
    t.match(await kvorum('recover', current, '--out', file), { status: 1, stderr: /already exists/ })
    t.same(fingerprint(current), before, 'the directory is unchanged')
    await node.stop('SIGTERM')
    t.match(await kvorum('recover', current, node.plan.dataDir, '--plan'), {
      status: 1,
      stderr: /different clusters/,
    })
  })

  await t.test('one of three tells what it may lack, and has a revision at which all is exact', async t => {
    const file = join(cluster.directory, 'one.db')
    const { shards, exactUpTo } = await recover(t, behind, '--plan', '--out', file)
    t.same(
      shards.map(({ kind }) => kind),
      ['uncertain', 'uncertain'],
    )
    t.notOk(existsSync(file), 'a plan writes nothing')
    const said = await succeeds(t, kvorum('recover', behind, `--rev=${exactUpTo}`, '--out', file), 'recover')
    t.match(said, /Lost: n2, n3\.[^]*"g" \| +n1 .*writes after revision \d+/)
    const { values } = await restored(t, file)
    t.ok(values.size > 0)
    for (const writer of WRITERS) t.equal(values.get(`z${writer}`), values.get(`a${writer}`))
  })
})

t.test('a shard without any copy is left out only on request', async t => {
  const cluster = await Cluster.start(t, { nodes: 2, flags: ['--replicas=1', '--initial-split-keys=g'] })
  const client = await clientOf(t, cluster.endpoints)
  await client.txn({ success: [op.put('a', 'first'), op.put('z', 'last')] })
  await client.range({ all: true })
  await client.close()
  await Promise.all(cluster.nodes.map(node => node.stop('SIGTERM')))
  const file = join(cluster.directory, 'half.db')
  const argv = [cluster.nodes[0]!.plan.dataDir, '--out', file]
  t.match(await kvorum('recover', ...argv), {
    status: 1,
    stdout: /all of it/,
    stderr: /--without-lost-shards/,
  })
  const { shards } = await recover(t, ...argv, '--without-lost-shards')
  t.same([...(await restored(t, file)).values.keys()], [shards[0]!.kind === 'lost' ? 'z' : 'a'])
})

t.test('a merged shard is preferred to the two that another survivor still has', async t => {
  const cluster = await Cluster.start(t, { flags: ['--initial-split-keys=g,t'] })
  const client = await clientOf(t, cluster.endpoints.slice(1))
  const others = `--endpoints=${cluster.endpoints.slice(1).join()}`
  const merge = async (other: number): Promise<void> => {
    await succeeds(t, kvorum('shard', 'merge', '1', `${other}`, others, '--command-timeout=60s'), 'merge')
    await holds('the merge', async () => /^1, .*steady/.test((await kvorum('shard', 'list', others)).stdout))
  }
  await client.put('z', 'old')
  await merge(2)
  await cluster.nodes[0]!.stop('SIGTERM')
  await client.put('y', 'before')
  await merge(3)
  await client.put('z', 'after')
  await Promise.all(cluster.nodes.map(node => node.stop('SIGKILL')))
  const file = join(cluster.directory, 'merged.db')
  const { shards } = await recover(
    t,
    ...cluster.nodes.slice(0, 2).map(({ plan }) => plan.dataDir),
    '--out',
    file,
  )
  t.same(
    shards.map(({ shard, kind }) => [shard, kind]),
    [[1, 'complete']],
  )
  t.same(Object.fromEntries((await restored(t, file)).values), { y: 'before', z: 'after' })
})
