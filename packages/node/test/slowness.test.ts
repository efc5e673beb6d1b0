import t, { type Test } from 'tap'
import { META_GROUP, type ClientResult } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'

const SLOW_MS = 60

function leader(cluster: MiniCluster): MiniNode {
  cluster.until(() => cluster.leaderOf(0) !== undefined && cluster.leaderOf(0) === cluster.leaderOf(1))
  return cluster.leaderOf(1)!
}

/** One put after the other, for so long; all of them succeed. */
function write(t: Test, cluster: MiniCluster, milliseconds: number): void {
  const through = cluster.nodes.find(node => node.diskDelay < SLOW_MS) ?? cluster.nodes[0]!
  const until = cluster.now + milliseconds
  const refused: ClientResult[] = []
  for (let i = 0; cluster.now < until; i++) {
    const result = cluster.ask(through, put('key', String(i)))
    if (!result.ok) refused.push(result)
    cluster.run(10)
  }
  t.same(refused, [])
}

t.test('a leader whose disk gets slow gives way, and may lead again when it is well', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  first.diskDelay = SLOW_MS
  write(t, cluster, 2_000)
  const second = leader(cluster)
  t.not(second, first)
  t.equal(first.state.slowness.cause, 'disk')
  for (let i = 0; i < 3; i++) {
    const leading = leader(cluster)
    leading.kill()
    cluster.until(() => cluster.leaderOf(META_GROUP) !== undefined)
    const next = cluster.leaderOf(META_GROUP)!
    leading.restart()
    t.not(next, first, 'it leaves elections to the others')
    write(t, cluster, 1_000)
  }
  first.diskDelay = 1
  write(t, cluster, 6_000)
  t.equal(first.state.slowness.cause, null)
})

t.test('where all disks are slow, the leader stays', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  for (const node of cluster.nodes) node.diskDelay = SLOW_MS
  write(t, cluster, 3_000)
  t.equal(leader(cluster), first)
})

t.test('a single pause changes nothing', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  write(t, cluster, 2_000)
  first.diskDelay = 150
  write(t, cluster, 200)
  first.diskDelay = 1
  write(t, cluster, 2_000)
  t.equal(leader(cluster), first)
  t.equal(first.state.slowness.cause, null)
})
