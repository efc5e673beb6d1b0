import t from 'tap'
import { groupId, pointRange, utf8 } from '@kvorum/model'
import { rangesBetween } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put } from './requests.js'
import { ledBy, puts, revisionOf, threeShards, write } from './threeShards.js'
import { isCreated, seen, told, watch } from './watching.js'

/** A node that has applied every revision up to some point needs no promise for them. */

const SHARDS = 90
const key = (n: number): string => `k${String(n).padStart(2, '0')}`

/** A member that watches all keys of many shards, and the number of promises that have been asked of other members since. */
function watched(): { cluster: MiniCluster; node: MiniNode; asked: () => number } {
  const ranges = rangesBetween(Array.from({ length: SHARDS - 1 }, (_, i) => utf8(key(i + 1))))
  const cluster = new MiniCluster({ ranges, oracle: true })
  cluster.until(() => ranges.every((_, i) => cluster.leaderOf(i + 1) !== undefined))
  const node = cluster.nodes.find(other => other !== cluster.leaderOf(1))!
  watch(node, 1)
  cluster.ask(node, put('first', '1'))
  cluster.until(() => seen(node, 1).length === 1)
  let asked = 0
  cluster.isLost = parcel => {
    if (parcel.kind === 'request' && parcel.request.kind === 'resolve') asked++
    return false
  }
  return { cluster, node, asked: () => asked }
}

t.test('A watch of many shards asks no leader about puts, whether they come alone or together', async t => {
  const { cluster, node, asked } = watched()
  for (let n = 0; n < 5; n++) cluster.ask(node, put(key(7 * n), 'alone'))
  for (let n = 0; n < 30; n++) {
    cluster.nodes[n % 3]!.request(put(key(3 * n), 'together'))
    cluster.run(1)
  }
  cluster.until(() => seen(node, 1).length === 36)
  const revisions = seen(node, 1).map(event => parseInt(event))
  t.strictSame(
    revisions,
    revisions.map((_, i) => revisions[0]! + i),
  )
  t.equal(asked(), 0)
})

t.test('Nor does it about a transaction over two shards', async t => {
  const { cluster, node, asked } = watched()
  const revision = revisionOf(cluster.ask(node, puts(key(1), key(2))))
  cluster.until(() => seen(node, 1).length > 1)
  t.strictSame(seen(node, 1).slice(1), [`${revision} k01=1`, `${revision} k02=1`])
  t.equal(asked(), 0)
})

t.test('It asks each shard once about a revision that was never used', async t => {
  const { cluster, node, asked } = watched()
  t.ok(cluster.ask(node, { kind: 'oracle', ask: { kind: 'alloc', count: 1 } }).ok)
  cluster.ask(node, put(key(2), '1'))
  cluster.until(() => seen(node, 1).length === 2)
  const before = asked()
  t.ok(before > 0 && before <= SHARDS)
  cluster.ask(node, put(key(3), '1'))
  cluster.until(() => seen(node, 1).length === 3)
  t.equal(asked(), before)
})

t.test(
  'A member that is cut off right after a put still serves a serializable read of all shards',
  async t => {
    const cluster = threeShards()
    const [node, ...others] = cluster.nodes as [MiniNode, ...MiniNode[]]
    const putKey = (name: string): string => `${name}=1@${revisionOf(cluster.ask(node, put(name, '1')))}`
    const written = ['a', 'k', 'x', 'y'].map(putKey)
    cluster.run(20)
    for (const other of others) other.kill()
    t.strictSame(pairs(cluster.ask(node, get(ALL, true))), written)
  },
)

t.test('A compaction in one shard does not stand for the write at its revision in another', async t => {
  const cluster = threeShards()
  const [leader, node] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, leader)
  watch(node, 1)
  const before = ['x', 'k', 'a'].map(name => `${name}=1@${revisionOf(cluster.ask(node, put(name, '1')))}`)
  cluster.until(() => seen(node, 1).length === 3)
  const { replica } = node.state.groups.get(groupId(3))!
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === 3 && parcel.message.to === replica
  const revision = revisionOf(cluster.ask(leader, put('y', '1')))
  t.ok(cluster.ask(leader, { kind: 'compact', revision, physical: false }).ok)
  cluster.run(20)
  const read = node.request(get(ALL, true))
  cluster.run(20)
  cluster.isLost = () => false
  cluster.until(() => node.results.has(read))
  t.strictSame(pairs(node.results.get(read)!), [...before.reverse(), `y=1@${revision}`])
  cluster.until(() => seen(node, 1).length === 4)
  t.equal(seen(node, 1)[3], `${revision} y=1`)
})

t.test('A new watch does not begin below the revision that another has been told', async t => {
  const cluster = threeShards()
  const [leader, node] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, leader)
  watch(node, 1, { range: pointRange(utf8('a')) })
  cluster.ask(leader, put('a', '1'))
  const unchanged = revisionOf(
    cluster.ask(leader, write({ kind: 'delete', range: pointRange(utf8('b')), prevKv: false })),
  )
  cluster.run(300)
  node.watch(1, { kind: 'cancel', watchId: 1 })
  watch(node, 2, { range: pointRange(utf8('x')) })
  cluster.until(() => isCreated(node, 2))
  t.equal(told(node, 1).at(-1)?.header.revision, unchanged)
  t.equal(told(node, 2)[0]?.header.revision, unchanged)
})
