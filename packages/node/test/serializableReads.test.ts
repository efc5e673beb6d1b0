import t from 'tap'
import { pointRange, rangeOp, utf8, type ClientRequest } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put } from './requests.js'
import { revisionOf, threeShards } from './threeShards.js'

t.test('A serializable read of several shards needs no other member while nothing is written', async t => {
  const cluster = threeShards()
  const [node, ...others] = cluster.nodes as [MiniNode, ...MiniNode[]]
  const written = ['a', 'k', 'x'].map(key => `${key}=1@${revisionOf(cluster.ask(node, put(key, '1')))}`)
  t.strictSame(pairs(cluster.ask(node, get(ALL, true))), written)
  for (const other of others) other.kill()
  cluster.run(5_000)
  t.strictSame(pairs(cluster.ask(node, get(ALL, true))), written)
  t.notOk(cluster.ask(node, get(ALL)).ok)
})

t.test('It shows what the replica has applied, and its header does not go back in an idle shard', async t => {
  const cluster = threeShards()
  const [node, other] = cluster.nodes as [MiniNode, MiniNode]
  cluster.ask(node, put('a', '1'))
  const revision = revisionOf(cluster.ask(other, put('x', '1')))
  cluster.run(200)
  t.strictSame(pairs(cluster.ask(node, get(pointRange(utf8('x')), true))), [`x=1@${revision}`])
  t.equal(revisionOf(cluster.ask(node, get(pointRange(utf8('a')), true))), revision)
})

const PROBE: ClientRequest = {
  kind: 'read',
  op: rangeOp(pointRange(utf8('health')), { limit: 1, keysOnly: true }),
  serializable: true,
  isProbe: true,
}

const CLUSTERS: Readonly<Record<string, () => MiniCluster>> = {
  'one shard': () => new MiniCluster(),
  'one shard with a single replica': () => new MiniCluster({ replicas: 1 }),
  'three shards': () => threeShards(),
  'three shards on some of five members': () => threeShards({ nodes: 5, replicas: 3 }),
}

for (const [name, start] of Object.entries(CLUSTERS))
  t.test(`A liveness check passes on each member when all others are down: ${name}`, async t => {
    const cluster = start()
    cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
    for (const node of cluster.nodes) t.ok(cluster.ask(node, put('a', '1')).ok)
    for (const node of cluster.nodes) node.kill()
    for (const node of cluster.nodes) {
      node.restart()
      cluster.run(100)
      t.ok(cluster.ask(node, PROBE).ok, `member ${node.id}`)
      node.kill()
    }
  })
