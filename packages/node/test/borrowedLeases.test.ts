import t from 'tap'
import { groupId, leaseId, prefixRange, rangeOp, utf8, type ClientRequest, type Op } from '@kvorum/model'
import { merge, metaOf, reshape, split } from './merges.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { ledBy, locks, putOp, revisionOf, threeShards, write } from './threeShards.js'

/** A shard's leader attaches keys to a lease without its home, once the home lists the shard. */

const GONE = { error: { code: 'leaseNotFound' } }

const grant = (id: bigint): ClientRequest => ({ kind: 'leaseGrant', id: leaseId(id), ttl: 600 })
const revoke = (id: bigint): ClientRequest => ({ kind: 'leaseRevoke', id: leaseId(id) })
const leased = (key: string, lease: bigint): Op => ({ ...putOp(key), lease: leaseId(lease) }) as Op
const txn = (success: Op[], failure: Op[] = []): ClientRequest =>
  write({ kind: 'txn', compares: [], success, failure })
const HOLDER = rangeOp(prefixRange(utf8('lock/')), { target: 'create', order: 'ascend', limit: 1 })

interface Setting {
  readonly cluster: MiniCluster
  /** Of all groups. */
  readonly leader: MiniNode
  readonly other: MiniNode
}

/** The middle shard has the key k of lease 7. */
function started(options: MiniOptions = {}): Setting {
  const cluster = threeShards(options)
  const [leader, other] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, leader)
  reply(cluster.ask(other, grant(7n)))
  for (const value of ['0', '1']) reply(cluster.ask(other, put('k', value, 7n)))
  cluster.run(3_000)
  return { cluster, leader, other }
}

/** How many entries the request adds to the logs of all shards. */
function entriesFor({ cluster, leader, other }: Setting, request: ClientRequest): number {
  const applied = (): number =>
    [...leader.state.groups.values()].reduce((sum, { machine }) => sum + (machine.shard?.applied ?? 0), 0)
  const before = applied()
  reply(cluster.ask(other, request))
  cluster.run(100)
  return applied() - before
}

const keysIn = ({ cluster, other }: Setting): string[] => pairs(cluster.ask(other, get(ALL)))

void t.test('only the first key of a lease in a shard involves the home', async t => {
  const setting = started()
  const { cluster, other } = setting
  t.same(
    ['m', 'k', 'x', 'y'].map(key => entriesFor(setting, put(key, '2', 7n))),
    [1, 1, 5, 1],
  )
  reply(cluster.ask(other, revoke(7n)))
  t.match(cluster.ask(other, put('m', '3', 7n)), GONE)
  t.same(keysIn(setting), [])
  reply(cluster.ask(other, grant(7n)))
  cluster.run(100)
  t.equal(entriesFor(setting, put('y', '4', 7n)), 6, 'a new lease with the same id')
})

void t.test('nothing is borrowed while a member does not know how', async t => {
  const setting = started({ levels: [10, 10, 9] })
  t.equal(entriesFor(setting, put('m', '2', 7n)), 5)
  t.equal(metaOf(setting.leader)!.level, 9)
})

void t.test('a lease in the branch that was not taken is not borrowed', async t => {
  const { cluster, other } = started()
  reply(cluster.ask(other, txn([leased('m', 7n)], [leased('m', 8n)])))
  cluster.run(100)
  for (const key of ['m', 'n']) t.match(cluster.ask(other, put(key, '2', 8n)), GONE)
})

void t.test('a lease ends while another node leads the shard', async t => {
  const { cluster, leader, other } = started()
  ledBy(cluster, other)
  reply(cluster.ask(other, revoke(7n)))
  cluster.run(100)
  ledBy(cluster, leader)
  t.match(cluster.ask(other, put('m', '2', 7n)), GONE)
})

void t.test('the home learns of keys that a merge has added to the shard', async t => {
  const setting = started()
  const { cluster, other } = setting
  reshape(cluster, merge(2, 3), 2)
  reply(cluster.ask(other, put('x', '2', 7n)))
  reshape(cluster, split('p'), 3)
  reply(cluster.ask(other, revoke(7n)))
  t.same(keysIn(setting), [])
})

void t.test('every put comes before the end of its lease, or is refused', async t => {
  const setting = started()
  const { cluster, leader, other } = setting
  reply(cluster.ask(leader, { kind: 'moveLeader', group: groupId(0), to: other.id }))
  const send = (from: number): number[] =>
    Array.from({ length: 30 }, (_, at) => {
      cluster.run(1)
      return other.request(put(`m${from + at}`, '1', 7n))
    })
  const [early, revocation, late] = [send(0), other.request(revoke(7n)), send(30)]
  cluster.until(() => [...early, revocation, ...late].every(id => other.results.has(id)))
  const ended = revisionOf(other.results.get(revocation)!)
  const results = [...early, ...late].map(id => other.results.get(id)!)
  const outcomes = results.map(result => (result.ok ? revisionOf(result) < ended : result.error.code))
  t.same(new Set(outcomes), new Set([true, 'leaseNotFound']))
  t.same(keysIn(setting), [])
})

void t.test('a crowd with new leases joins a lock side by side', async t => {
  const { cluster, leader, other } = started()
  const leases = Array.from({ length: 300 }, (_, at) => BigInt(100 + at))
  for (const lease of leases) other.request(grant(lease))
  cluster.run(100)
  const joins = leases.map(lease => other.request(txn([leased(`lock/${lease}`, lease), HOLDER])))
  const refused = other.request(txn([leased('lock/8', 8n), HOLDER]))
  const unused = other.request(txn([putOp('lock/9'), HOLDER], [leased('lock/9', 9n)]))
  cluster.run(500)
  t.equal(joins.filter(id => other.results.get(id)?.ok).length, leases.length)
  t.match(other.results.get(refused), GONE)
  t.match(other.results.get(unused), { ok: true })
  cluster.until(() => locks(cluster) === 0)
  t.equal(leader.state.transactions.leasedWrites.waiting.size, 0)
})

void t.test('a new leader borrows a busy lease once for all its writes', async t => {
  const { cluster, other } = started()
  ledBy(cluster, other)
  cluster.run(100)
  const home = other.state.groups.get(groupId(1))!.machine
  const before = home.applied
  const puts = Array.from({ length: 1_500 }, (_, at) => other.request(put(`m${at}`, '1', 7n)))
  cluster.until(() => puts.every(id => other.results.has(id)) && locks(cluster) === 0)
  t.ok(puts.every(id => other.results.get(id)!.ok))
  t.equal(home.applied - before, 3)
})

void t.test('the first put of a lease survives the death of the leader', async t => {
  const { cluster, leader, other } = started()
  const first = other.request(put('x', '1', 7n))
  cluster.run(4)
  leader.kill()
  cluster.until(() => other.results.has(first))
  t.match(other.results.get(first), { ok: true })
})

void t.test('a leader forgets what it has borrowed for a shard that it no longer leads', async t => {
  const { cluster, leader, other } = started()
  const loans = (): string[] => [...leader.state.transactions.borrowedLeases.keys()]
  reply(cluster.ask(other, put('x', '1', 7n)))
  cluster.run(1_000)
  t.same(loans(), ['2 7', '3 7'])
  reshape(cluster, merge(2, 3), 2)
  cluster.run(1_000)
  t.same(loans(), ['2 7'], 'after a merge')
  reply(cluster.ask(leader, { kind: 'moveLeader', group: groupId(2), to: other.id }))
  cluster.run(1_000)
  t.same(loans(), [], 'after a handover')
})
