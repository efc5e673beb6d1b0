import t from 'tap'
import { LIMITS, rangeOp, type ClientRequest } from '@kvorum/model'
import { type MiniNode } from './miniCluster.js'
import { ALL, pairs } from './requests.js'
import { puts, threeShards } from './threeShards.js'

/** Work that grows with the data is spread over turns, and ends when nobody waits for it. */

function askAll(node: MiniNode, requests: readonly ClientRequest[]): void {
  const ids = requests.map(request => node.request(request))
  node.cluster.until(() => ids.every(id => node.results.get(id)?.ok === true))
}

/** So many hundreds of keys behind each prefix. */
function fill(node: MiniNode, prefixes: readonly string[], hundreds: number): void {
  for (let batch = 0; batch < hundreds; batch++)
    askAll(
      node,
      prefixes.map(prefix => puts(...Array.from({ length: 100 }, (_, at) => `${prefix}${batch}/${at}`))),
    )
}

t.test('the sorted parts of several shards are merged in steps', async t => {
  const cluster = threeShards({ nodes: 1 })
  const node = cluster.nodes[0]!
  fill(node, ['a', 'k', 'z'], Math.floor(LIMITS.sortStepItems / 200))
  const all = pairs(cluster.ask(node, { kind: 'read', serializable: false, op: rangeOp(ALL) }))
  const modOf = (pair: string): number => Number(pair.split('@')[1])
  const op = rangeOp(ALL, { target: 'mod', order: 'descend' })
  const sorted = pairs(cluster.ask(node, { kind: 'read', serializable: false, op }))
  t.ok(sorted.join() === all.toSorted((a, b) => modOf(b) - modOf(a)).join())
  t.ok(node.pauses > 0, 'although no part is large')
})
