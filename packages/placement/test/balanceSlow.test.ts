import t from 'tap'
import { groupId } from '@kvorum/model'
import { canDrain, planMerge } from '@kvorum/placement'
import { id, missing, node, plan, policy, shard } from './balanceCluster.js'

const slow = { slow: true }

t.test('a repair or a drain uses a slow member only if there is no other', async t => {
  for (const [facts, reason] of [
    [missing(1e6), 'nodeDead'],
    [{ draining: true }, 'nodeDraining'],
  ] as const) {
    const nodes = [node(1, { zone: 'a' }), node(2), node(3, facts), node(4, slow)]
    const shards = [shard(1, [1, 2, 3])]
    t.same(plan([...nodes, node(5)], shards), [`move 1 3>5 ${reason}`])
    t.same(plan([...nodes, node(5, { zone: 'a' })], shards), [`move 1 3>5 ${reason}`], 'in whatever zone')
    t.same(plan(nodes, shards), [`move 1 3>4 ${reason}`])
    t.ok(canDrain({ nodes, shards }, policy, id(3)))
  }
})

t.test('evening out gives a slow member nothing, and takes nothing from it for being slow', async t => {
  const one = { replicas: 1 }
  const uneven = [shard(1, [1]), shard(2, [1])]
  t.same(plan([node(1), node(2)], uneven, one), ['move 1 1>2 replicasUneven'])
  t.same(plan([node(1), node(2, slow)], uneven, one), [])
  t.same(plan([node(1), node(2, slow), node(3)], [shard(1, [1]), shard(2, [2])], one), [])
})

t.test('spreading over zones waits for a slow member', async t => {
  const nodes = [node(1, { zone: 'a' }), node(2, { zone: 'b' }), node(3, { zone: 'a' })]
  const shards = [shard(1, [1, 2, 3])]
  t.same(plan([...nodes, node(4, { zone: 'c' })], shards), ['move 1 3>4 zonesUneven'])
  t.same(plan([...nodes, node(4, { zone: 'c', slow: true })], shards), [])
})

t.test('shards are not brought together on a slow member', async t => {
  const shards = [shard(1, [1]), shard(2, [2])]
  const quiet = new Map([1, 2].map(group => [groupId(group), 1]))
  t.match(planMerge({ nodes: [node(1), node(2)], shards }, quiet, 10), { reason: 'toBeMerged' })
  t.equal(planMerge({ nodes: [node(1, slow), node(2)], shards }, quiet, 10), null)
})
