import t from 'tap'
import { hasPhysicalCompaction } from '@kvorum/machine'
import { groupId, type ClientRequest, type ClientResult } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put } from './requests.js'
import { ledBy, revisionOf, threeShards } from './threeShards.js'

/** A physical compaction may take far longer than other requests are given. */

const DEADLINE_MS = 7_000
const CHANGES = 3_000

/** Writes a history, and makes the stores so slow that removing it takes several deadlines. */
function slowCompaction(cluster: MiniCluster): ClientRequest {
  const node = leader(cluster)
  const before = node.results.size
  for (let change = 0; change < CHANGES; change++)
    node.request(put(change % 2 === 0 ? 'a' : 'x', `${change}`))
  cluster.until(() => node.results.size === before + CHANGES)
  const revision = revisionOf(cluster.ask(node, put('a', 'last')))
  cluster.run(1_000)
  for (const each of cluster.nodes) each.storeDelay = 1_500
  return { kind: 'compact', revision, physical: true }
}

const followerOf = (cluster: MiniCluster): MiniNode => cluster.nodes.find(node => node !== leader(cluster))!

function resultOf(cluster: MiniCluster, node: MiniNode, id: number, withinMs: number): ClientResult {
  cluster.until(() => node.results.has(id), withinMs)
  return node.results.get(id)!
}

const CASES = [
  ['at the leader', () => new MiniCluster(), leader],
  ['at a follower', () => new MiniCluster(), followerOf],
  ['over several shards', threeShards, followerOf],
] as const

for (const [where, create, choose] of CASES) {
  t.test(`it is answered when it is done, ${where}`, async t => {
    const cluster = create()
    const request = slowCompaction(cluster)
    const node = choose(cluster)
    const began = cluster.now
    t.ok(resultOf(cluster, node, node.request(request, DEADLINE_MS), 300_000).ok)
    t.ok(cluster.now - began > DEADLINE_MS + 1_000, `it took ${cluster.now - began} ms`)
    t.notOk(hasPhysicalCompaction(leader(cluster).state.groups.get(groupId(1))!.machine.shard!))
  })

  t.test(`it fails soon after the majority is lost, ${where}`, async t => {
    const cluster = create()
    const request = slowCompaction(cluster)
    const node = choose(cluster)
    const id = node.request(request, DEADLINE_MS)
    cluster.run(500)
    for (const other of cluster.nodes) if (other !== node) other.kill()
    t.match(resultOf(cluster, node, id, DEADLINE_MS + 2_000), { ok: false, error: { outcome: 'unknown' } })
  })
}

t.test('it waits for a shard whose leader has begun the compaction by itself', async t => {
  const cluster = threeShards()
  ledBy(cluster, cluster.nodes[0]!)
  const request = slowCompaction(cluster)
  const node = followerOf(cluster)
  // Its requests reach the shards after their leader has seen the compaction in the meta group's log.
  const deliver = node.put.bind(node)
  node.put = (input, delay) => deliver(input, input.kind === 'parcels' ? 20 : delay)
  t.ok(resultOf(cluster, node, node.request(request, DEADLINE_MS), 300_000).ok)
  t.notOk(hasPhysicalCompaction(leader(cluster).state.groups.get(groupId(1))!.machine.shard!))
})
