import t, { type Test } from 'tap'
import { leaseId, LEVEL, nodeId, pointRange, utf8, type ClientRequest } from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION } from '@kvorum/placement'
import { metaOf, split, valuesAt } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, leader, put, reply } from './requests.js'
import { puts, revisionOf, threeShards } from './threeShards.js'

/** A member can know of several shards before any of its replicas says that the oracle assigns revisions. */

const LEASE = leaseId(7n)
const GRANT: ClientRequest = { kind: 'leaseGrant', id: LEASE, ttl: 600 }
const ACROSS_SHARDS = [put('x', 'leased', LEASE), puts('a', 'z'), get(ALL)]

/** Sends the requests, lets the member catch up, and checks what came of them. */
function serves(test: Test, node: MiniNode): void {
  const { cluster } = node
  const ids = ACROSS_SHARDS.map(request => node.request(request))
  cluster.run(8)
  cluster.isLost = () => false
  cluster.until(() => ids.every(id => node.results.has(id)))
  const results = ids.map(id => node.results.get(id)!)
  test.same(
    results.map(result => result.ok || result.error.code),
    [true, true, true],
  )
  test.equal(valuesAt(node), 'a=1 x=leased z=1')
  reply(cluster.ask(node, { kind: 'leaseRevoke', id: LEASE }))
  test.equal(valuesAt(node), 'a=1 z=1', 'the key goes with its lease')
}

t.test('a member that hears of the first split from a refusal', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  const late = cluster.nodes.find(node => node !== first)!
  reply(cluster.ask(first, GRANT))
  first.request(split('m'))
  cluster.until(() => metaOf(late)!.operations.length > 0)
  cluster.isLost = (parcel, to) => to === late.id && parcel.kind !== 'reply'
  cluster.until(() => first.state.shards.shards.length === 2)
  serves(t, late)
})

t.test('a member that has just restarted', async t => {
  const cluster = threeShards()
  const node = cluster.nodes[2]!
  reply(cluster.ask(node, GRANT))
  node.kill()
  node.storeDelay = 5
  node.restart()
  serves(t, node)
})

function join(cluster: MiniCluster): MiniNode {
  const first = cluster.leaderOf(0)!
  const peerUrls = ['http://n4']
  const command = encodeMetaCommand({
    kind: 'addMember',
    node: nodeId(4n),
    peerUrls,
    learner: false,
    strict: false,
  })
  reply(cluster.ask(first, { kind: 'meta', command }))
  return cluster.join(joinAnswer(first.state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }))
}

t.test('a member that has just joined', async t => {
  const cluster = threeShards()
  reply(cluster.ask(cluster.leaderOf(0)!, GRANT))
  serves(t, join(cluster))
})

t.test('serializable reads through a member that waits for its first snapshots do not go back', async t => {
  const cluster = threeShards()
  for (const key of ['a', 'z']) reply(cluster.ask(cluster.leaderOf(0)!, put(key, '1')))
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  const node = join(cluster)
  cluster.run(1_000)
  const revisionAt = (key: string): number => revisionOf(cluster.ask(node, get(pointRange(utf8(key)), true)))
  const newest = revisionAt('z')
  t.equal(revisionAt('a'), newest)
  t.equal(metaOf(node), null, 'it has had no snapshot')
})
