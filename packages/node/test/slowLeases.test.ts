import t from 'tap'
import { groupId, leaseId } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put, reply } from './requests.js'

/** A lease's deadline passes while its leader is slow to apply. */

const id = leaseId(7n)

/** The lease has 3 s left, and the leader applies nothing for `ms`. */
function stalled(ms: number): MiniNode {
  const cluster = new MiniCluster()
  const node = leader(cluster)
  reply(cluster.ask(node, { kind: 'leaseGrant', id, ttl: 3 }))
  node.storeDelay = ms
  node.request(put('k', 'v'))
  cluster.run(20)
  node.storeDelay = 1
  return node
}

void t.test('a keep-alive that arrives in time counts, however long it waits', async t => {
  const node = stalled(4_000)
  node.cluster.run(2_000)
  t.match(reply(node.cluster.ask(node, { kind: 'leaseKeepAlive', id })), { ttl: 3 })
  t.equal(node.state.counters.leasesExpired, 0)
})

void t.test('an expiry is not repeated behind a new grant of the same id', async t => {
  const node = stalled(7_000)
  node.cluster.run(3_500)
  reply(node.cluster.ask(node, { kind: 'leaseGrant', id, ttl: 60 }))
  t.match(reply(node.cluster.ask(node, { kind: 'leaseKeepAlive', id })), { ttl: 60 })
})

void t.test('a leader that was elected again does not renew a lease that it has let expire', async t => {
  const node = stalled(5_000)
  const { cluster } = node
  const renewal = node.request({ kind: 'leaseKeepAlive', id })
  cluster.run(3_500)
  const group = node.state.groups.get(groupId(1))!
  const { ledTerm } = group
  node.request({ kind: 'moveLeader', to: cluster.nodes.find(other => other !== node)!.id })
  cluster.until(() => group.ledTerm === 0, 500)
  cluster.leaderOf(0)!.request({ kind: 'moveLeader', to: node.id })
  cluster.until(() => group.ledTerm > ledTerm, 1_000)
  t.match(reply(node.resultOf(renewal)), { ttl: 0 })
})
