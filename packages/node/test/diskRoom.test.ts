import t from 'tap'
import {
  encodeShardCommand,
  nodeId,
  pointRange,
  utf8,
  type ClientRequest,
  type ClientResult,
  type NodeStatus,
} from '@kvorum/model'
import { DEFAULT_BALANCE } from '@kvorum/node'
import { statusOf } from '#src/status.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, put } from './requests.js'
import { ledByFirst } from './threeShards.js'

const codeOf = (result: ClientResult): string => (result.ok ? 'ok' : result.error.code)
const remove = (key: string): ClientRequest => ({
  kind: 'write',
  ranges: [pointRange(utf8(key))],
  command: encodeShardCommand({
    kind: 'write',
    op: { kind: 'delete', range: pointRange(utf8(key)), prevKv: false },
  }),
})

function leader(cluster: MiniCluster): MiniNode {
  cluster.until(() => cluster.leaderOf(0) !== undefined && cluster.leaderOf(0) === cluster.leaderOf(1))
  return cluster.leaderOf(1)!
}

t.test('the disk of the leader is full: another leads, and writes go on', async t => {
  for (const disk of ['full', 'low'] as const) {
    const cluster = new MiniCluster()
    const first = leader(cluster)
    first.disk = disk
    const through = cluster.nodes.find(node => node !== first)!
    for (const key of ['a', 'b', 'c']) {
      t.equal(codeOf(cluster.ask(through, put(key, 'x'))), 'ok', `${disk}: ${key}`)
      cluster.run(1_000)
    }
    t.not(leader(cluster), first)
    t.equal(codeOf(cluster.ask(first, put('d', 'x'))), 'ok', 'also through the full one')
    first.disk = 'roomy'
    const last = (node: MiniNode) => [...node.state.groups.values()].map(({ machine }) => machine.applied)
    cluster.until(() => String(last(first)) === String(last(through)))
  }
})

t.test(
  'the balancer gives no shard to a member that is short of space, until it has space again',
  async t => {
    const starts = ['', 'g', 'n'].map(key => utf8(key))
    const ranges = starts.map((start, at) => ({ start, end: starts[at + 1] ?? null }))
    const balance = { ...DEFAULT_BALANCE, steadyAfterMs: 100, everyMs: 50 }
    for (const disk of ['full', 'low'] as const) {
      const cluster = new MiniCluster({ ranges, balance, oracle: true })
      const short = cluster.nodes[2]!
      const leads = (): boolean => [1, 2, 3].some(group => cluster.leaderOf(group) === short)
      const transfers = (): number =>
        cluster.nodes.flatMap(({ notes }) => notes).filter(text => text.startsWith('Transferring')).length
      const write = (): void => {
        for (const key of ['a', 'h', 'z']) {
          t.equal(codeOf(cluster.ask(cluster.nodes[0]!, put(key, 'x'))), 'ok', `${disk}: ${key}`)
          cluster.run(1_000)
        }
      }
      write()
      t.ok(leads())
      short.disk = disk
      write()
      const before = transfers()
      write()
      t.equal(transfers(), before, 'no transfer is tried: each one blocks the writes of its shard')
      t.notOk(leads())
      short.disk = 'roomy'
      cluster.until(leads)
    }
  },
)

const KEYS = ['a', 'k', 'x']

/** Kills the leader of all groups while only a member that is short of space has the last entries of the shards. */
function electShortOne(cluster: MiniCluster): { short: MiniNode; roomy: MiniNode } {
  const old = leader(cluster)
  const [short, roomy] = cluster.nodes.filter(node => node !== old) as [MiniNode, MiniNode]
  short.disk = 'low'
  cluster.until(() => cluster.ask(old, put('a', 'x')).ok && short.state.diskRoom.room === 'low')
  cluster.run(100)
  cluster.isLost = (parcel, to, from) =>
    from === old.id && to === roomy.id && parcel.kind === 'raft' && parcel.message.kind === 'append'
  for (const key of KEYS) cluster.ask(old, put(key, 'y'))
  old.kill()
  cluster.until(() => cluster.leaderOf(1) === short)
  return { short, roomy }
}

for (const [shards, create] of [
  ['one shard', () => new MiniCluster()],
  ['three shards', () => ledByFirst().cluster],
] as const) {
  t.test(`${shards}: a member that is short of space wins an election, and refuses no write`, async t => {
    const cluster = create()
    const { short, roomy } = electShortOne(cluster)
    for (const through of [short, roomy, short, roomy]) {
      for (const key of KEYS) t.equal(codeOf(cluster.ask(through, put(key, 'z'), 100)), 'ok')
      cluster.run(50)
    }
    for (const group of short.state.groups.keys()) t.equal(cluster.leaderOf(group)?.id, roomy.id)
  })
}

t.test('a follower whose disk is full says that it misses writes, until it has room', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  const follower = cluster.nodes.find(node => node !== first)!
  const told = (): NodeStatus => ({ diskBytes: 0, ...statusOf(follower.state, () => 0) })
  cluster.until(() => told().ready)
  t.equal(told().diskRoom, 'enough')
  follower.disk = 'full'
  for (const key of ['a', 'b', 'c']) {
    t.equal(codeOf(cluster.ask(first, put(key, 'x'))), 'ok')
    cluster.run(1_000)
  }
  t.match(told(), { diskRoom: 'behind', ready: false, problems: [/the disk is full/] })
  follower.disk = 'roomy'
  cluster.until(() => told().ready)
  t.equal(told().diskRoom, 'enough')
})

t.test(
  'all disks are full: no puts; votes, deletions and alarms go on, and puts once there is room',
  async t => {
    for (const disk of ['full', 'low'] as const) {
      const cluster = new MiniCluster()
      const first = leader(cluster)
      t.equal(codeOf(cluster.ask(first, put('a', 'x'))), 'ok')
      for (const node of cluster.nodes) node.disk = disk
      // What was on its way when the disk filled up may still be written.
      const late = [0, 1, 2].map(i => {
        cluster.run(1_000)
        return cluster.ask(first, put(`late${i}`, 'x'))
      })
      t.match(late.at(-1), { ok: false, error: { code: 'diskFull', outcome: 'notApplied' } }, disk)
      t.equal(codeOf(cluster.ask(first, remove('a'))), 'ok', 'room can be made')
      const raise: ClientRequest = { kind: 'alarm', change: 'raise', member: nodeId(1n), alarm: 'corrupt' }
      t.equal(codeOf(cluster.ask(first, raise)), 'ok')
      t.equal(codeOf(cluster.ask(first, { ...raise, change: 'clear' })), 'ok')
      const gone = leader(cluster)
      gone.up = false
      const next = cluster.nodes.find(node => node !== gone)!
      cluster.until(() => leader(cluster) !== gone)
      t.equal(codeOf(cluster.ask(next, get(ALL))), 'ok', 'the others have elected a leader')
      t.equal(codeOf(cluster.ask(next, put('b', 'x'))), 'diskFull')
      for (const node of cluster.nodes) node.disk = 'roomy'
      cluster.run(1_000)
      t.equal(codeOf(cluster.ask(next, put('b', 'x'))), 'ok', 'by itself')
    }
  },
)
