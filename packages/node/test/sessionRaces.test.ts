import t from 'tap'
import {
  encodeShardCommand,
  groupId,
  leaseId,
  rangesOf,
  type ClientRequest,
  type Op,
  type SessionId,
} from '@kvorum/model'
import { commandIn, holdBack, isCommand, nextOracleRequest } from './heldBack.js'
import { merge, reshape, split, startsAt } from './merges.js'
import type { MiniNode } from './miniCluster.js'
import { ALL, get, pairs, reply } from './requests.js'
import { heldLocks, leadWith, ledByFirst, putOp, revisionOf } from './threeShards.js'

/** Sessions and leases, when a merge or an election comes between two steps of a request. */

function open(node: MiniNode, id: bigint, ttl = 600): SessionId {
  reply(node.cluster.ask(node, { kind: 'leaseGrant', id: leaseId(id), ttl }))
  const answer = reply(node.cluster.ask(node, { kind: 'sessionOpen', lease: leaseId(id) }))
  if (answer.kind !== 'sessionOpened') throw new Error('no session')
  return answer.id
}

function tagged(session: SessionId, sequence: number, ...keys: string[]): ClientRequest {
  const op: Op = { kind: 'txn', compares: [], success: keys.map(putOp), failure: [] }
  const header = { authRevision: null, session: { session, sequence, acknowledgedBelow: 1 } }
  return { kind: 'write', ranges: rangesOf(op), command: encodeShardCommand({ kind: 'write', op }, header) }
}

void t.test('a transaction whose shards were merged meets the resent write in one log', async t => {
  const { cluster, leader, other } = ledByFirst()
  const session = open(leader, 7n)
  reply(cluster.ask(leader, tagged(session, 1, 'k')))
  const prepares = holdBack(cluster, isCommand('prepare'))
  const first = other.request(tagged(session, 2, 'k', 'x'))
  reshape(cluster, merge(2, 3), 2)
  const commit = holdBack(cluster, parcel => {
    const command = commandIn(parcel)
    return command?.kind === 'decide' && command.outcome.kind === 'commit'
  })
  prepares.release()
  cluster.run(300)
  const second = leader.request(tagged(session, 2, 'k', 'x'))
  cluster.run(100)
  commit.release()
  const revision = revisionOf(other.resultOf(first))
  t.equal(revisionOf(leader.resultOf(second)), revision)
  t.same(pairs(cluster.ask(leader, get(ALL))), [`k=1@${revision}`, `x=1@${revision}`])
})

void t.test('a write that waits for its revision during a split and a merge is applied once', async t => {
  const { cluster, leader, other } = ledByFirst({ heartbeatMs: 300 })
  const session = open(leader, 7n)
  reply(cluster.ask(leader, tagged(session, 1, 'i')))
  leadWith(other, 0)
  const revisions = holdBack(cluster, nextOracleRequest())
  const first = leader.request(tagged(session, 2, 'i', 'n'), 20_000)
  revisions.untilCaught()
  reshape(cluster, split('m'), 4)
  const revision = revisionOf(cluster.ask(other, tagged(session, 2, 'i', 'n')))
  reshape(cluster, merge(2, 4), 3)
  t.notOk(leader.results.has(first), 'it is still waiting')
  revisions.release()
  t.equal(revisionOf(leader.resultOf(first)), revision)
})

void t.test('sessions that expire during a merge do not keep it from finishing', async t => {
  const { cluster, leader, other } = ledByFirst()
  for (let id = 1n; id <= 6n; id++) {
    reply(cluster.ask(leader, tagged(open(leader, id, 4), 1, 'x')))
    cluster.run(450)
  }
  leadWith(other, 2)
  const widening = holdBack(cluster, isCommand('widenSessions'))
  reply(cluster.ask(leader, merge(2, 3)))
  widening.untilCaught()
  cluster.run(1_500)
  widening.release()
  cluster.run(20_000)
  t.same(startsAt(leader), ['', 'h'])
  t.equal(leader.state.groups.get(groupId(1))!.machine.shard!.leases.size, 0)
  t.equal(heldLocks(cluster), 0)
})

void t.test('a deposed leader does not say that a new session is gone', async t => {
  const { cluster, leader, other } = ledByFirst()
  open(leader, 6n)
  leader.up = false
  cluster.run(2_000)
  const session = open(other, 7n)
  const news = holdBack(cluster, (_, to) => to === leader.id)
  leader.up = true
  const write = leader.request(tagged(session, 1, 'k'))
  cluster.run(20)
  news.release()
  t.match(leader.resultOf(write), { ok: true })
})

void t.test('a late expiry spares a new lease with the same id', async t => {
  const { cluster, leader, other } = ledByFirst()
  const id = leaseId(7n)
  leadWith(other, 0)
  reply(cluster.ask(leader, { kind: 'leaseGrant', id, ttl: 2 }))
  const expiry = holdBack(cluster, nextOracleRequest())
  expiry.untilCaught()
  reply(cluster.ask(leader, { kind: 'leaseRevoke', id }))
  reply(cluster.ask(leader, { kind: 'leaseGrant', id, ttl: 600 }))
  expiry.release()
  cluster.run(500)
  t.match(reply(cluster.ask(leader, { kind: 'leaseKeepAlive', id })), { ttl: 600 })
})
