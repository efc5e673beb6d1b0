import t from 'tap'
import { fromUtf8, groupId, leaseId, type ClientResult, type Op } from '@kvorum/model'
import { holdBack, isCommand } from './heldBack.js'
import { put, reply } from './requests.js'
import { ledByFirst, putOp, puts, write } from './threeShards.js'

/** The keys of a lease are listed while a transaction over several shards changes them. */

const id = leaseId(7n)
const GRANT = { kind: 'leaseGrant', id, ttl: 600 } as const
const LIST = { kind: 'leaseTimeToLive', id, keys: true } as const

function keysIn(result: ClientResult): string[] | null {
  const answer = reply(result)
  return answer.kind === 'leaseTimeToLive' ? answer.keys.map(fromUtf8) : null
}

void t.test('a key is not listed once its detachment is acknowledged', async t => {
  const { cluster, leader, other } = ledByFirst()
  for (const request of [GRANT, put('x', '1', id)]) reply(cluster.ask(leader, request))
  const end = holdBack(cluster, isCommand('end'))
  reply(cluster.ask(other, puts('a', 'x')))
  const list = leader.request(LIST)
  cluster.run(50)
  end.release()
  t.same(keysIn(leader.resultOf(list)), [])
})

void t.test("a long commit below the shard's revision stays hidden", async t => {
  const { cluster, leader, other } = ledByFirst({ longCommand: { rows: 8, bytes: 1_000_000 } })
  for (const request of [GRANT, put('a', '1', id)]) reply(cluster.ask(leader, request))
  const decision = holdBack(cluster, isCommand('decide'))
  const leased = ['a', 'b', 'c', 'd'].map(key => ({ ...putOp(key), lease: id }) as Op)
  other.request(write({ kind: 'txn', compares: [], success: [...leased, putOp('x')], failure: [] }))
  decision.untilCaught()
  reply(cluster.ask(leader, put('e', '1')))
  const { machine } = leader.state.groups.get(groupId(1))!
  const isHidden = (): boolean => machine.shard!.applying !== 0
  holdBack(cluster, parcel => isHidden() && parcel.kind === 'raft' && parcel.message.kind === 'append')
  decision.release()
  cluster.until(isHidden)
  t.same(keysIn(cluster.ask(leader, LIST)), ['a'])
})
