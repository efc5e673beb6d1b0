import t from 'tap'
import { groupId } from '@kvorum/model'
import { encodeMetaCommand, wantedNodes } from '@kvorum/placement'
import { merge, metaOf, startsAt, valuesAt } from './merges.js'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'
import { threeShards } from './threeShards.js'

/** What a node keeps of a shard that no longer exists. */

const RIGHT = groupId(3)

/** Moves the third shard to the members of the second. Returns the member that it left. */
function moveTogether(cluster: MiniCluster): MiniNode {
  const node = cluster.nodes[0]!
  const [nodes, before] = [wantedNodes(metaOf(node)!, groupId(2)), wantedNodes(metaOf(node)!, RIGHT)]
  const command = encodeMetaCommand({ kind: 'placeShard', group: RIGHT, before, nodes, override: true })
  reply(cluster.ask(node, { kind: 'meta', command }))
  const former = cluster.nodes.find(({ id }) => before.includes(id) && !nodes.includes(id))!
  cluster.until(() => former.state.replicas.retired.get(RIGHT)?.phase === 'gone')
  return former
}

function mergeRight(cluster: MiniCluster): void {
  reply(cluster.ask(cluster.nodes[0]!, merge(2, RIGHT)))
  cluster.until(() => cluster.nodes.every(node => startsAt(node).length === 2))
  cluster.run(500)
}

function restart(node: MiniNode): void {
  node.kill()
  node.restart()
}

for (const restarts of [false, true])
  t.test(`A member that a shard left frees its log after the merge; restarted: ${restarts}`, async t => {
    const cluster = threeShards({ nodes: 4, replicas: 3, limits: { flushAfterMs: 10 } })
    for (let count = 0; count < 20; count++) reply(cluster.ask(cluster.nodes[0]!, put('x', `${count}`)))
    const former = moveTogether(cluster)
    cluster.run(100)
    if (restarts) restart(former)
    t.ok(former.log.get(RIGHT)!.length > 20, 'the shard may still come back')
    mergeRight(cluster)
    t.strictSame(
      former.log.get(RIGHT)!.filter(({ kind }) => kind === 'normal'),
      [],
    )
    t.notOk(former.state.hub.shards.has(RIGHT))
    t.notOk(former.state.dormant.groups.has(RIGHT))
    restart(former)
    t.equal(valuesAt(former), 'x=19')
    t.ok(former.state.dormant.groups.get(RIGHT)!.lastIndex > 20, 'the end of its log is remembered')
  })
