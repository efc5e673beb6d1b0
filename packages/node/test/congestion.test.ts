import t from 'tap'
import { groupId, leaseId, LIMITS, META_GROUP, NO_LEASE, utf8, type Op } from '@kvorum/model'
import { reshape, split } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, leader, pairs, put, reply } from './requests.js'
import { heldLocks, locks, threeShards, write } from './threeShards.js'

/** Transactions over several shards must not make more work of the load that they cause. */

const entriesOf = ({ state }: MiniNode): number => state.counters.entriesApplied

t.test('leases that expire together in many shards are revoked a few at a time', async t => {
  const borders = 'bcdefghijk'.split('')
  const leases = Array.from({ length: 100 }, (_, at) => leaseId(BigInt(at + 1)))
  const cluster = new MiniCluster({ nodes: 1 })
  const node = leader(cluster)
  for (const id of leases) node.request({ kind: 'leaseGrant', id, ttl: 5 })
  reply(cluster.ask(node, put('last', 'v', leases.at(-1))))
  // After a split of their home, all leases may have keys in the right half.
  for (const [at, key] of borders.entries()) reshape(cluster, split(key), at + 2)
  const home = node.state.groups.get(groupId(1))!.machine.shard!
  t.equal(home.leases.size, leases.length, 'none has expired yet')
  let most = 0
  cluster.until(() => {
    most = Math.max(most, heldLocks(cluster))
    return home.leases.size === 0 && locks(cluster) === 0
  })
  t.ok(most > borders.length && most <= LIMITS.expiryPartsMax + borders.length, `${most} parts at a time`)
  t.strictSame(pairs(cluster.ask(node, get(ALL))), [])
})

t.test('they do not hold up a lease of the home alone, not even while another shard is stuck', async t => {
  const cluster = threeShards()
  const node = cluster.nodes[0]!
  const leases = Array.from({ length: 2 * LIMITS.expiryPartsMax }, (_, at) => leaseId(BigInt(at + 2)))
  for (const id of leases) node.request({ kind: 'leaseGrant', id, ttl: 2 })
  cluster.run(50)
  for (const id of leases) node.request(put(`x${id}`, 'v', id))
  reply(cluster.ask(node, { kind: 'leaseGrant', id: leaseId(1n), ttl: 2 }))
  cluster.run(500)
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === groupId(3)
  const home = node.state.groups.get(groupId(1))!.machine.shard!
  cluster.run(2_000)
  t.strictSame([home.leases.has(leaseId(1n)), home.leases.size], [false, leases.length])
  cluster.isLost = () => false
  cluster.until(() => home.leases.size === 0)
  t.strictSame(pairs(cluster.ask(node, get(ALL))), [])
})

const plain = { value: utf8('v'), lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
const puts = ['a', 'x'].map((key): Op => ({ kind: 'put', key: utf8(key), ...plain }))
const OVER_TWO_SHARDS = write({ kind: 'txn', compares: [], success: puts, failure: [] })

t.test('a slow transaction is not aborted while its coordinator can be heard', async t => {
  for (const at of [0, 1, 2]) {
    const cluster = threeShards()
    const node = cluster.nodes[at]!
    reply(cluster.ask(node, OVER_TWO_SHARDS))
    cluster.run(500)
    const before = entriesOf(node)
    // Its revision comes late, just within the time that the coordinator waits for it.
    const meta = cluster.leaderOf(META_GROUP)!.state.groups.get(META_GROUP)!
    const { oracle } = meta
    meta.oracle = null
    const id = node.request(OVER_TWO_SHARDS)
    cluster.run(1_100)
    meta.oracle = oracle
    cluster.until(() => node.results.has(id) && locks(cluster) === 0)
    t.ok(node.results.get(id)!.ok)
    t.equal(entriesOf(node) - before, 5, 'two prepares, the decision, the end, and forgetting it')
  }
})
