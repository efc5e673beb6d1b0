import t from 'tap'
import { groupId, META_GROUP, type ClientRequest } from '@kvorum/model'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { get, pairs, put, ALL } from './requests.js'
import { heldLocks, ledBy, puts, threeShards } from './threeShards.js'

/** What shards and transactions that are busy at the same time have in common, and what they do not. */

function ledByFirst(): { cluster: MiniCluster; leader: MiniNode; other: MiniNode } {
  const cluster = threeShards()
  const [leader, other] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, leader)
  cluster.ask(leader, put('a', '0'))
  cluster.run(200)
  return { cluster, leader, other }
}

function allSucceed(cluster: MiniCluster, node: MiniNode, requests: readonly ClientRequest[]): boolean {
  const ids = requests.map(request => node.request(request))
  cluster.until(() => ids.every(id => node.results.has(id)))
  return ids.every(id => node.results.get(id)!.ok)
}

void t.test('a follower acknowledges the entries of all shards in one message', async t => {
  const { cluster, leader, other } = ledByFirst()
  const acknowledged: number[] = []
  const take = leader.put.bind(leader)
  leader.put = (input, delay) => {
    if (input.kind === 'parcels' && input.from === other.id)
      acknowledged.push(
        input.parcels.filter(one => one.kind === 'raft' && one.message.kind === 'appendReply').length,
      )
    take(input, delay)
  }
  t.ok(allSucceed(cluster, leader, [put('b', '1'), put('i', '1'), put('z', '1')]))
  t.strictSame(
    acknowledged.filter(count => count > 0),
    [3],
  )
})

void t.test('transactions of one coordinator share a question to the oracle', async t => {
  const { cluster, other } = ledByFirst()
  let questions = 0
  cluster.isLost = parcel => {
    if (parcel.kind === 'request' && parcel.group === META_GROUP && parcel.request.kind === 'oracle')
      questions++
    return false
  }
  const requests = Array.from({ length: 20 }, (_, at) => puts(`a${at}`, `z${at}`))
  t.ok(allSucceed(cluster, other, requests))
  t.equal(questions, 1)
})

void t.test('a transaction holds up puts of its own keys only', async t => {
  const { cluster, leader, other } = ledByFirst()
  cluster.ask(leader, put('b', '0'))
  other.request(puts('a', 'z'))
  cluster.until(() => leader.state.groups.get(groupId(1))!.machine.revisions.transactions.prepared.length > 0)
  other.kill()
  const locked = leader.request(put('a', '1'))
  t.ok(cluster.ask(leader, put('b', '1')).ok)
  t.ok(heldLocks(cluster) > 0 && !leader.results.has(locked), 'the other put still waits')
  cluster.until(() => leader.results.has(locked))
  t.strictSame(pairs(cluster.ask(leader, get(ALL))), ['a=1@5', 'b=1@4'])
})
