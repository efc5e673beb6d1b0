import assert from 'node:assert'
import t from 'tap'
import { leaseId, pointRange, utf8 } from '@kvorum/model'
import { statusOf } from '#src/status.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, leader, pairs, put, reply } from './requests.js'
import { revisionOf } from './threeShards.js'
import { isCreated, PLAIN, seen, told, watch } from './watching.js'

/** A follower with a slow disk passes on the leader's response before it can apply the write. */
function afterPut(diskDelay = 30): { cluster: MiniCluster; follower: MiniNode; revision: number } {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  const follower = cluster.nodes.find(node => node !== first)!
  reply(cluster.ask(follower, put('a', 'old')))
  cluster.run(100)
  follower.diskDelay = diskDelay
  return { cluster, follower, revision: revisionOf(cluster.ask(follower, put('a', 'new'))) }
}

t.test('a serializable read sees the write', async t => {
  for (const range of [ALL, pointRange(utf8('a'))]) {
    const { cluster, follower } = afterPut()
    t.same(pairs(cluster.ask(follower, get(range, true))), ['a=new@3'])
  }
})

t.test('a watch from now starts after the write', async t => {
  const { cluster, follower, revision } = afterPut()
  watch(follower, 1)
  cluster.until(() => isCreated(follower, 1))
  reply(cluster.ask(follower, put('b', '1')))
  cluster.run(100)
  t.same(seen(follower, 1), [`${revision + 1} b=1`])
})

t.test('a progress response follows the event of the write', async t => {
  const { cluster, follower, revision } = afterPut()
  watch(follower, 1, { startRevision: revision })
  cluster.until(() => isCreated(follower, 1))
  follower.watch(1, { kind: 'progress' })
  cluster.until(() => told(follower, -1).length > 0)
  t.same(seen(follower, 1), [`${revision} a=new`])
  t.equal(told(follower, -1)[0]!.header.revision, revision)
})

t.test('the status and the hash have the revision of the write', async t => {
  const { cluster, follower, revision } = afterPut()
  t.equal(statusOf(follower.state, () => 0).header.revision, revision)
  t.equal(revisionOf(cluster.ask(follower, { kind: 'hashKv', revision })), revision)
})

t.test('a snapshot contains the write', async t => {
  const { cluster, follower } = afterPut(80)
  follower.put({ kind: 'holdState', id: 1 })
  cluster.until(() => follower.held.length > 0)
  t.not(follower.held[0]!.view, null)
  t.ok([...follower.rows.values()].some(({ value }) => Buffer.from(value).includes('new')))
})

t.test('the list of leases follows a grant and a revocation', async t => {
  const { cluster, follower } = afterPut()
  const id = leaseId(7n)
  cluster.run(100)
  reply(cluster.ask(follower, { kind: 'leaseGrant', id, ttl: 60 }))
  t.same(reply(cluster.ask(follower, { kind: 'leaseList' })), { kind: 'leases', ids: [id] })
  reply(cluster.ask(follower, { kind: 'leaseRevoke', id }))
  t.same(reply(cluster.ask(follower, { kind: 'leaseList' })), { kind: 'leases', ids: [] })
})

t.test(
  'a member with a stalled disk waits once, and then serves what it has until it has caught up',
  async t => {
    const { cluster, follower } = afterPut(2_000)
    const read = (): string[] => pairs(cluster.ask(follower, get(ALL, true)))
    t.same(read(), ['a=old@2'])
    const since = cluster.now
    t.same(read(), ['a=old@2'])
    t.ok(cluster.now - since < follower.options.heartbeatMs)
    follower.diskDelay = 30
    cluster.run(3_000)
    reply(cluster.ask(follower, put('a', 'newer')))
    t.same(read(), ['a=newer@4'])
  },
)

t.test('probes and the later pages of a range do not wait', async t => {
  const { cluster, follower, revision } = afterPut(2_000)
  const read = get(ALL, true)
  assert(read.kind === 'read' && read.op.kind === 'range')
  const since = cluster.now
  reply(cluster.ask(follower, { ...read, isProbe: true }))
  t.same(pairs(cluster.ask(follower, { ...read, op: { ...read.op, revision: revision - 1 } })), ['a=old@2'])
  t.ok(cluster.now - since < follower.options.electionTimeoutMs / 2)
})

t.test('a stream that keeps creating watches during writes gets its progress response', async t => {
  const { cluster, follower } = afterPut()
  let id = 1
  watch(follower, 1)
  cluster.until(() => {
    follower.request(put('a', `${++id}`))
    follower.watch(1, { kind: 'create', create: { ...PLAIN, range: pointRange(utf8('z')), watchId: id } })
    if (id === 20) follower.watch(1, { kind: 'progress' })
    return told(follower, -1).length > 0
  }, 500)
  cluster.run(10)
  t.equal(follower.watched.filter(({ kind }) => kind === 'created').length, id)
})
