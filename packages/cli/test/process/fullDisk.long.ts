import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import t from 'tap'
import { connect, KvorumError } from '@kvorum/client'
import { Cluster } from './cluster.js'
import { Load } from './load.js'
import { temporaryDirectory } from './realEtcd.js'
import {
  fill,
  free,
  skipWithoutMounts as skip,
  SmallDisks,
  startOnSmallDisks,
  takeRoom,
} from './smallDisks.js'
import { holds } from './until.js'
import { judge } from './verdict.js'

t.setTimeout(600_000)

t.test('one full disk: the others serve; with room it catches up', { skip }, async t => {
  const cluster = await startOnSmallDisks(t)
  const load = await Load.start(cluster)
  await load.progress(20, cluster.nodes)
  const leader = await cluster.leader()
  fill(leader)
  await load.progress(100, cluster.others(leader))
  t.ok(leader.runs, 'it stays up')
  free(leader)
  await load.progress(50, cluster.nodes)
  await judge(t, cluster, load)
})

t.test('all disks full: writes are refused or unknown; with room everything goes on', { skip }, async t => {
  const cluster = await startOnSmallDisks(t)
  const load = await Load.start(cluster)
  await load.progress(20, cluster.nodes)
  await holds('a write that fails', () => {
    for (const node of cluster.nodes) fill(node)
    return load.failures > 0
  })
  for (const node of cluster.nodes) t.ok(node.runs, `${node.plan.name} stays up`)
  for (const node of cluster.nodes) free(node)
  await load.progress(50, cluster.nodes)
  await judge(t, cluster, load)
})

t.test('all disks full: room can be made, members start and are elected', { skip }, async t => {
  const cluster = await startOnSmallDisks(t)
  const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 4_000 })
  t.teardown(() => client.close())
  const refusalOf = (key: string): Promise<KvorumError | null> =>
    client.put(key, 'x').then(
      () => null,
      (error: unknown) => error as KvorumError,
    )
  await client.put('before', 'x')
  for (const node of cluster.nodes) fill(node)
  await holds('a clear refusal', async () => (await refusalOf('late'))?.code === 'ERR_KV_DISK_FULL')
  t.match(await refusalOf('later'), { indeterminate: false, message: /the disk of the leader is full/ })
  t.equal((await client.get('before'))?.text(), 'x')
  await client.delete('before')
  t.equal(await client.get('before'), null, 'room can be made')
  const leader = await cluster.leader()
  await leader.stop('SIGKILL')
  await cluster.leader(cluster.others(leader))
  leader.start()
  await leader.healthy()
  t.equal(await client.get('later'), null, 'what was refused never happened')
  for (const node of cluster.nodes) free(node)
  await holds('writes again', async () => (await refusalOf('after')) === null)
})

t.test('the disk that --wal-dir names is full: the member starts', { skip }, async t => {
  const disks = new SmallDisks()
  const wal = disks.mount(join(temporaryDirectory(t), 'wal'))
  const cluster = await Cluster.start(t, {
    nodes: 1,
    flags: [`--wal-dir=${wal}`],
    ended: () => disks.unmount(),
  })
  const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 10_000 })
  t.teardown(() => client.close())
  await client.put('before', 'x')
  const [node] = cluster.nodes
  await node!.stop('SIGKILL')
  takeRoom(join(wal, 'filler'))
  node!.start()
  await node!.healthy()
  t.equal((await client.get('before'))?.text(), 'x')
})

t.test(
  'the log is elsewhere and the data disk is full: the member starts and answers reads',
  { skip },
  async t => {
    const disks = new SmallDisks()
    const wal = join(temporaryDirectory(t), 'wal')
    const cluster = await Cluster.start(t, {
      nodes: 1,
      flags: [`--wal-dir=${wal}`],
      dataDir: (directory, name) => disks.mount(join(directory, name)),
      ended: () => disks.unmount(),
    })
    const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 10_000 })
    t.teardown(() => client.close())
    const [node] = cluster.nodes
    const value = randomBytes(1024 * 1024)
    for (let at = 0; at < 10; at++) await client.put(`key${at}`, value)
    await node!.stop('SIGKILL')
    fill(node!)
    node!.start()
    await node!.healthy()
    t.strictSame(Buffer.from((await client.get('key9'))!.value), value)
    const put = (): Promise<string> =>
      client.put('late', 'x').then(
        () => 'written',
        (error: unknown) => (error as KvorumError).code,
      )
    await holds('a clear refusal', async () => (await put()) === 'ERR_KV_DISK_FULL')
    free(node!)
    await holds('writes again', async () => (await put()) === 'written')
  },
)
