import t from 'tap'
import { LOST_ENTRIES } from '@kvorum/node'
import { MiniCluster } from './miniCluster.js'
import { get, leader, pairs, put, ALL } from './requests.js'

t.test('a member that was rolled back to an earlier moment of its last run stops', async t => {
  const cluster = new MiniCluster()
  cluster.nodesMayEnd = true
  const first = leader(cluster)
  const follower = cluster.nodes.find(node => node !== first)!
  cluster.ask(first, put('a', '1'))
  cluster.run(1_000)
  const rollBack = follower.copyDisk()
  cluster.ask(first, put('b', '2'))
  cluster.run(1_000)

  follower.restart()
  cluster.run(1_000)
  t.equal(follower.fatal, null, 'not after an ordinary restart')

  rollBack()
  follower.restart()
  cluster.run(1_000)
  t.equal(follower.fatal, LOST_ENTRIES)
  t.same(pairs(cluster.ask(first, get(ALL))), ['a=1@2', 'b=2@3'], 'the others serve')
})
