import t from 'tap'
import { decodeShardCommand, groupId, META_GROUP } from '@kvorum/model'
import type { Parcel } from '@kvorum/node'
import type { MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { ledBy, puts, revisionOf, threeShards } from './threeShards.js'

const isDecision = (parcel: Parcel): boolean =>
  parcel.kind === 'request' &&
  parcel.request.kind === 'transaction' &&
  decodeShardCommand(parcel.request.command).kind === 'decide'

void t.test('the revision of a put arrives in one turn with the commit of a later transaction', async t => {
  const cluster = threeShards()
  const [leader, oracle, coordinator] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  ledBy(cluster, leader)
  reply(cluster.ask(leader, { kind: 'moveLeader', group: META_GROUP, to: oracle.id }))
  reply(cluster.ask(leader, put('a', 'first')))
  cluster.run(200)
  const holdBack = (matches: (parcel: Parcel) => boolean): Parcel[] => {
    const held: Parcel[] = []
    cluster.isLost = parcel => matches(parcel) && held.push(parcel) > 0
    cluster.until(() => held.length > 0)
    cluster.isLost = () => false
    return held
  }

  const single = leader.request(put('a', 'single'))
  const revision = holdBack(({ kind }) => kind === 'reply')
  const transaction = coordinator.request(puts('a', 'z'))
  const decision = holdBack(isDecision)
  t.equal(leader.state.groups.get(groupId(1))!.revisions!.asks.length, 1, 'the put still waits')
  leader.put({ kind: 'parcels', from: coordinator.id, parcels: decision })
  leader.put({ kind: 'parcels', from: oracle.id, parcels: revision })
  cluster.until(() => leader.results.has(single) && coordinator.results.has(transaction))

  const putAt = revisionOf(leader.results.get(single)!)
  const committedAt = revisionOf(coordinator.results.get(transaction)!)
  t.strictSame(pairs(cluster.ask(leader, get(ALL))), [`a=single@${putAt}`, `z=1@${committedAt}`])
  t.ok(putAt > committedAt, `the value that stays has the higher revision: ${putAt}, ${committedAt}`)
})
