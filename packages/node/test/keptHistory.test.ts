import { crc32 } from 'node:zlib'
import {
  createOverlay,
  createReader,
  hashKv,
  hasPhysicalCompaction,
  loadMachine,
  overlaySnapshot,
  type Machine,
} from '@kvorum/machine'
import { groupId, HeldStateLost, LIMITS, utf8, type ClientResult } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { mock } from 'node:test'
import t from 'tap'
import { keepReading } from '#src/driver/heldShards.js'
import { five, held, run } from './heldCluster.js'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { ALL, get, put } from './requests.js'
import { revisionOf } from './threeShards.js'

/** The fourth member reads the first shard, which it does not hold, while the cluster is compacted. */

const FIRST = groupId(1)
const asker = (cluster: MiniCluster): MiniNode => cluster.nodes[3]!
const checksum = (bytes: Uint8Array, seed?: number): number => crc32(bytes, seed)

/** Returns a function that hashes the shard as it was at the beginning. */
async function beginReading(cluster: MiniCluster): Promise<() => Promise<unknown>> {
  const { revision, shards } = held(cluster, asker(cluster))
  const away = shards![0]!
  const machine = await run(away, loadMachine({ ...away, checksum }))
  const reader = createReader(machine!, overlaySnapshot(createOverlay()), revision)
  return () => run(away, hashKv(reader, revision))
}

/** Replaces the versions that readers need, and compacts them away. */
function compact(cluster: MiniCluster, physical = false): ClientResult {
  const [, revision] = ['a', 'b'].map(key => revisionOf(cluster.ask(asker(cluster), put(key, 'newer'))))
  const result = cluster.ask(asker(cluster), { kind: 'compact', revision: revision!, physical })
  cluster.run(1_000)
  return result
}

const shardAtLeader = (cluster: MiniCluster): Machine =>
  cluster.leaderOf(1)!.state.groups.get(FIRST)!.machine.shard!

const isKept = (cluster: MiniCluster): boolean => hasPhysicalCompaction(shardAtLeader(cluster))

t.test('a reader outlasts compactions, which clients see at once', async t => {
  const cluster = five()
  const hash = await beginReading(cluster)
  const before = await hash()
  for (let round = 0; round < 4; round++) {
    t.ok(compact(cluster).ok)
    cluster.run(LIMITS.keptHistoryMs / 2)
    t.strictSame(await hash(), before)
  }
  const read = get(ALL)
  const old =
    read.kind === 'read' && read.op.kind === 'range' ? { ...read, op: { ...read.op, revision: 3 } } : read
  t.match(cluster.ask(asker(cluster), old), { ok: false, error: { code: 'compacted' } })
  cluster.run(LIMITS.keptHistoryMs + 1_000)
  t.notOk(isKept(cluster), 'the rows go when nobody has asked for a while')
  await t.rejects(hash(), HeldStateLost)
})

t.test('readers that follow each other all finish, and the rows go behind the oldest of them', async t => {
  const cluster = five()
  for (let round = 0; round < 3; round++) {
    const begunAt = shardAtLeader(cluster).compactRevision
    const hash = await beginReading(cluster)
    const before = await hash()
    for (let compactions = 0; compactions < 3; compactions++) {
      compact(cluster)
      cluster.run(LIMITS.keptHistoryMs / 2)
      t.strictSame(await hash(), before)
    }
    t.match(shardAtLeader(cluster).purge, { target: begunAt, cursor: { length: 0 } })
  }
  cluster.run(LIMITS.keptHistoryMs + 1_000)
  t.notOk(isKept(cluster))
  const shard = shardAtLeader(cluster)
  t.equal(shard.reclaimed, shard.compactRevision, 'and the quota has their room back')
})

t.test('readers that overlap each get the history that they began with', async t => {
  const cluster = five()
  const readers = []
  for (let round = 0; round < 3; round++) {
    const hash = await beginReading(cluster)
    readers.push({ hash, before: await hash() })
    compact(cluster)
  }
  for (const { hash, before } of readers) t.strictSame(await hash(), before)
})

t.test('a reader that is busy with other shards keeps this one by reminding its leader', async t => {
  const cluster = five()
  const hash = await beginReading(cluster)
  const before = await hash()
  mock.timers.enable({ apis: ['setInterval'] })
  t.teardown(() => mock.timers.reset())
  const node = asker(cluster)
  const stop = keepReading(node.held.at(-1)!.shards!, request => Promise.resolve(cluster.ask(node, request)))
  const wait = (): void => {
    for (let ms = 0; ms < 2 * LIMITS.keptHistoryMs; ms += 1_000) {
      cluster.run(1_000)
      mock.timers.tick(1_000)
    }
  }
  compact(cluster)
  wait()
  t.strictSame(await hash(), before)
  stop()
  wait()
  t.notOk(isKept(cluster))
})

const URGENT: Readonly<Record<string, (cluster: MiniCluster) => boolean>> = {
  'a physical compaction': cluster => compact(cluster, true).ok,
  'a disk that is nearly full': cluster => {
    const leader = cluster.leaderOf(1)!
    leader.disk = 'low'
    cluster.ask(leader, put('c', 'v'))
    cluster.run(1_000)
    return !hasPhysicalCompaction(leader.state.groups.get(FIRST)!.machine.shard!)
  },
}

for (const [name, happen] of Object.entries(URGENT))
  t.test(`${name} does not wait for a reader`, async t => {
    const cluster = five()
    const hash = await beginReading(cluster)
    compact(cluster)
    t.ok(isKept(cluster))
    t.ok(happen(cluster))
    cluster.run(1_000)
    t.notOk(isKept(cluster))
    await t.rejects(hash(), HeldStateLost)
  })

/** What each replica of each shard counts against the quota. */
const bytesCounted = ({ nodes }: MiniCluster): unknown[] =>
  nodes.map(({ state }) => [...state.groups.values()].map(({ machine }) => machine.shard?.logicalBytes))

t.test('kept rows do not count against the quota on any replica', async t => {
  const clusters = [0, 1].map(() => five({ maintenance: { quotaBytes: 100_000 } }))
  const [read, unread] = clusters as [MiniCluster, MiniCluster]
  const hash = await beginReading(read)
  const before = await hash()
  for (let round = 0; round < 8; round++) {
    for (const cluster of clusters) {
      t.ok(cluster.ask(asker(cluster), put('a', 'v'.repeat(30_000))).ok)
      compact(cluster)
    }
    t.strictSame(bytesCounted(read), bytesCounted(unread))
  }
  t.strictSame(await hash(), before)
  read.run(LIMITS.keptHistoryMs + 1_000)
  t.notOk(isKept(read))
  for (const cluster of clusters) compact(cluster)
  t.strictSame(bytesCounted(read), bytesCounted(unread), 'nor are they counted again when they go')
})

t.test('a split does not wait for a reader, and both halves lose the kept rows', async t => {
  const cluster = five()
  const hash = await beginReading(cluster)
  compact(cluster)
  t.ok(isKept(cluster))
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8('b'), group: null })
  cluster.ask(asker(cluster), { kind: 'meta', command })
  cluster.run(2_000)
  t.equal(asker(cluster).state.shards.shards.length, 3)
  await t.rejects(hash(), /split or merged/)
  cluster.run(LIMITS.keptHistoryMs)
  const shards = cluster.nodes.flatMap(({ state }) => [...state.groups.values()])
  t.notOk(shards.some(({ machine: { shard } }) => shard !== null && hasPhysicalCompaction(shard)))
})

t.test('a new leader has removed the rows, and says so', async t => {
  const cluster = five()
  const hash = await beginReading(cluster)
  compact(cluster)
  const old = cluster.leaderOf(1)!
  old.kill()
  cluster.until(() => ![old, undefined].includes(cluster.leaderOf(1)))
  cluster.run(2_000)
  await t.rejects(hash(), /compacted meanwhile/)
})
