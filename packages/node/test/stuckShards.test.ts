import t from 'tap'
import { groupId, utf8 } from '@kvorum/model'
import { DEFAULT_BALANCE } from '@kvorum/node'
import { isBusy, MERGES_FROM_LEVEL, rangesBetween, wantedNodes } from '@kvorum/placement'
import { shardPlanOf } from '#src/shards/shardsView.js'
import { merge, metaOf, split } from './merges.js'
import { MiniCluster } from './miniCluster.js'
import { reply } from './requests.js'

const balance = { ...DEFAULT_BALANCE, steadyAfterMs: 100, everyMs: 50, deadAfterMs: 1_500, tellLoadsMs: 200 }

for (const operations of ['a merge', 'two splits'])
  t.test(`other shards are repaired during ${operations} without a majority`, async t => {
    const ranges = rangesBetween(['b', 'c'].map(utf8))
    const cluster = new MiniCluster({ nodes: 9, replicas: 3, oracle: true, balance, ranges })
    cluster.until(() => [0, 1, 2, 3].every(group => cluster.leaderOf(group) !== undefined))
    const asked = cluster.nodes[1]!
    const meta = () => metaOf(asked)!
    const isSteady = (count: number): boolean =>
      meta().shards.shards.length === count &&
      meta().shards.shards.every(({ group }) => !isBusy(meta(), group))
    // The first merge needs all members.
    reply(cluster.ask(asked, split('am')))
    cluster.until(() => isSteady(4))
    reply(cluster.ask(asked, merge(1, 4)))
    cluster.until(() => isSteady(3))
    t.ok(meta().level >= MERGES_FROM_LEVEL)

    reply(cluster.ask(asked, split('m')))
    cluster.until(() => isSteady(4))
    const stuck = [3, 5].map(groupId)
    for (const group of stuck) t.same(wantedNodes(meta(), group), [7n, 8n, 9n])
    // The member that stays is remembered as the leader of both.
    for (const group of stuck) {
      cluster.until(() => cluster.leaderOf(group) !== undefined)
      reply(cluster.ask(asked, { kind: 'moveLeader', to: cluster.nodes[6]!.id, group }))
    }
    const { remotes } = cluster.leaderOf(0)!.state
    cluster.until(() => stuck.every(group => remotes.get(group)?.leader === 7n))
    for (const node of cluster.nodes.slice(7)) node.kill()
    for (const request of operations === 'a merge' ? [merge(3, 5)] : [split('d'), split('x')])
      reply(cluster.ask(asked, request))

    const lost = cluster.nodes[3]!
    const hasLost = (): boolean => meta().placement.shards.some(({ nodes }) => nodes.includes(lost.id))
    t.ok(hasLost())
    lost.kill()
    cluster.until(() => !hasLost(), 10_000)
    t.ok(stuck.every(group => isBusy(meta(), group)))
  })

t.test('no move is planned for a shard that is being split', async t => {
  const cluster = new MiniCluster({ nodes: 4, replicas: 3, oracle: true })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  const node = cluster.leaderOf(1)!
  const meta = metaOf(node)!
  const dead = wantedNodes(meta, groupId(1)).find(id => id !== node.id)!
  for (const { id } of meta.nodes) node.state.balancing.presence.set(id, { present: id !== dead, since: 0 })
  const steps = () => shardPlanOf(node.state, DEFAULT_BALANCE.deadAfterMs)!.steps
  t.match(steps(), [{ kind: 'move', reason: 'nodeDead' }])
  meta.operations = [{ kind: 'split', group: groupId(1), right: groupId(2), at: utf8('m'), epoch: 2 }]
  t.same(steps(), [])
})
