import t from 'tap'
import { encodeShardCommand, groupId } from '@kvorum/model'
import { merge, reshape, split, untilShards, valuesAt } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put, reply } from './requests.js'
import { revisionOf } from './threeShards.js'

function written(): { cluster: MiniCluster; node: MiniNode; revision: number } {
  const cluster = new MiniCluster()
  const node = leader(cluster)
  reply(cluster.ask(node, put('a', '1')))
  return { cluster, node, revision: revisionOf(cluster.ask(node, put('z', '2'))) }
}

const compactedAt = ({ state }: MiniNode): number[] =>
  [1, 2].map(id => state.groups.get(groupId(id))!.machine.shard!.compactRevision)

t.test('a compaction reaches both halves, whenever it arrives during the first split', async t => {
  for (let delay = 0; delay < 30; delay++) {
    const { cluster, node, revision } = written()
    for (const each of cluster.nodes) each.diskDelay = 4
    node.request(split('m'))
    cluster.run(delay)
    reply(cluster.ask(cluster.nodes[delay % 3]!, { kind: 'compact', revision, physical: false }))
    untilShards(cluster, 2)
    cluster.run(100)
    t.same(compactedAt(node), [revision, revision], `after ${delay} ms`)
  }
})

t.test('halves that an older release has compacted differently can be merged', async t => {
  const { cluster, node, revision } = written()
  reshape(cluster, split('m'), 2)
  reply(
    cluster.ask(node, {
      kind: 'write',
      ranges: [],
      command: encodeShardCommand({ kind: 'compact', revision }),
    }),
  )
  t.same(compactedAt(node), [revision, 0])
  reshape(cluster, merge(1, 2), 1)
  t.equal(valuesAt(node), 'a=1 z=2')
})
