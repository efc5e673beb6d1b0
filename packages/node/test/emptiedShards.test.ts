import t from 'tap'
import { groupId, utf8 } from '@kvorum/model'
import { DEFAULT_BALANCE, type BalanceOptions } from '@kvorum/node'
import { reshape, split, startsAt } from './merges.js'
import { MiniCluster } from './miniCluster.js'
import { put, reply } from './requests.js'
import { revisionOf, write } from './threeShards.js'

const balance: BalanceOptions = {
  ...DEFAULT_BALANCE,
  steadyAfterMs: 100,
  everyMs: 50,
  mergeBytes: 10_000,
  tellLoadsMs: 200,
  hotForMs: 1_000,
}

t.test('the larger half of a split is merged after it was emptied in several steps', async t => {
  const cluster = new MiniCluster({ balance })
  const node = cluster.nodes[0]!
  for (let number = 10; number < 100; number++) reply(cluster.ask(node, put(`k${number}`, 'v'.repeat(1_000))))
  reshape(cluster, split('b'), 2)
  for (const end of ['k70', 'l']) {
    cluster.run(2_000)
    t.strictSame(startsAt(node), ['', 'b'])
    const range = { start: utf8('k'), end: utf8(end) }
    const revision = revisionOf(cluster.ask(node, write({ kind: 'delete', range, prevKv: false })))
    reply(cluster.ask(node, { kind: 'compact', revision, physical: true }))
  }
  cluster.run(5_000)
  t.strictSame(startsAt(node), [''])
})

t.test('the larger half of a split is not merged while its new leader is still reading it', async t => {
  const cluster = new MiniCluster({ balance })
  const node = cluster.nodes[0]!
  for (let number = 10; number < 24; number++) reply(cluster.ask(node, put(`k${number}`, 'v'.repeat(1_000))))
  reshape(cluster, split('b'), 2)
  cluster.run(2_000)
  const leader = cluster.leaderOf(2)!
  const next = cluster.nodes.find(other => other !== leader && other !== cluster.leaderOf(1))!
  next.storeDelay = 1_000
  reply(cluster.ask(leader, { kind: 'moveLeader', group: groupId(2), to: next.id }))
  cluster.until(() => startsAt(node).length === 1 || next.state.loads.measuring.measured.has(groupId(2)))
  cluster.run(1_000)
  t.strictSame(startsAt(node), ['', 'b'])
  t.ok(node.state.loads.told.get(groupId(2))!.bytes > balance.mergeBytes)
})
