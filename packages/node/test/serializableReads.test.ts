import t from 'tap'
import { pointRange, utf8 } from '@kvorum/model'
import type { MiniNode } from './miniCluster.js'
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
