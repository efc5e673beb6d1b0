import t from 'tap'
import { decodeReply, groupId, pointRange, utf8 } from '@kvorum/model'
import type { Input } from '@kvorum/node'
import type { MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { leadWith, ledByFirst, locks, puts, revisionOf } from './threeShards.js'

/** Inputs that meet a node just as its leadership or a call changes. */

const isVoteRequest = (input: Input): boolean =>
  input.kind === 'parcels' &&
  input.parcels.some(parcel => parcel.kind === 'raft' && parcel.message.kind === 'vote')

function fetchRightAfterVote(node: MiniNode): void {
  const deliver = node.put.bind(node)
  const held: Input[] = []
  node.put = (input, delay) => {
    if (input.kind === 'fetched') return void held.push(input)
    deliver(input, delay)
    if (!isVoteRequest(input)) return
    node.put = deliver
    for (const rows of held) deliver(rows, delay)
  }
}

void t.test('a write that meets a lock while its leader steps down is applied once', async t => {
  const { cluster, leader, other } = ledByFirst()
  reply(cluster.ask(leader, put('b', '1')))
  cluster.run(200)
  leader.diskDelay = 10
  // Keeps the disk busy, so that the prepare and the put are synced and applied together.
  leader.request(put('b', '2'))
  cluster.run(3)
  fetchRightAfterVote(leader)
  leader.request(puts('a', 'x'))
  cluster.run(1)
  const write = leader.request(put('a', '2'))
  cluster.run(40)
  leader.request({ kind: 'moveLeader', group: groupId(1), to: other.id })
  reply(leader.resultOf(write))
  cluster.run(2_000)
  t.match(reply(cluster.ask(other, get(pointRange(utf8('a'))))), { op: { kvs: [{ version: 2 }] } })
})

void t.test('a transaction that is canceled just before its revision arrives does not commit', async t => {
  const { cluster, other } = ledByFirst()
  const id = other.request(puts('a', 'x'))
  cluster.isLost = parcel => {
    if (parcel.kind === 'reply' && parcel.result.ok && decodeReply(parcel.result.value.body).kind === 'block')
      other.put({ kind: 'cancel', id })
    return false
  }
  t.match(other.resultOf(id), { error: { code: 'canceled', outcome: 'notApplied' } })
  cluster.until(() => locks(cluster) === 0)
  t.same(pairs(cluster.ask(other, get(ALL))), [])
})

void t.test(
  'a new leader serves rows for a snapshot file only when it has applied what the old one had',
  async t => {
    const { cluster, leader, other } = ledByFirst()
    const { id: group, range } = leader.state.groups.get(groupId(2))!
    other.storeDelay = 60
    const revision = revisionOf(cluster.ask(leader, put('k', '1')))
    leadWith(other, group)
    const rows = cluster.ask(other, {
      kind: 'rows',
      group,
      range: range!,
      index: 0,
      need: { gets: [], scans: [] },
    })
    t.equal(revisionOf(rows), revision)
  },
)
