import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type KvorumClient } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { Leadership } from '#src/recipes/election.js'
import { SharedLease } from '#src/recipes/sharedLease.js'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

/** Without a session, a write that has timed out may still be applied after its retry, and after later writes. */

const TXN = 'etcdserverpb.KV/Txn'
const RANGE = 'etcdserverpb.KV/Range'
const TIMED_OUT = { code: status.UNAVAILABLE, details: 'etcdserver: request timed out' }
const CREATED = 3

async function start(t: Test, options = {}): Promise<{ server: FakeServer; db: KvorumClient }> {
  const server = await FakeServer.start(t)
  let last = 0n
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: ++last, TTL: 600 }))
  server.unary('etcdserverpb.Lease/LeaseRevoke', () => ({}))
  const db = await connect({ endpoints: server.endpoint, exactlyOnce: false, ...options })
  t.teardown(() => db.close())
  return { server, db }
}

/** Serves one key, and holds back the first write. The result applies that write, and returns the key's value. */
function delayFirstWrite(server: FakeServer): () => string {
  const kv = { key: Buffer.from('k'), value: Buffer.of(), create_revision: CREATED, mod_revision: CREATED }
  const apply = ({ compare, success }: pb.TxnRequest) => {
    if (compare.some(({ mod_revision: mod }) => Number(mod) > 0 && mod !== kv.mod_revision))
      return { responses: [{ response_range: { kvs: [kv] } }] }
    kv.value = Buffer.from(success[0]!.request_put!.value)
    return { header: { revision: ++kv.mod_revision }, succeeded: true }
  }
  const requests: pb.TxnRequest[] = []
  server.unary(RANGE, () => ({ kvs: [kv] }))
  server.unary(TXN, request => (requests.push(request) === 1 ? TIMED_OUT : apply(request)))
  return () => (apply(requests[0]!), String(kv.value))
}

t.test('a late proclamation does not undo a newer one', async t => {
  const { server, db } = await start(t)
  const applyLate = delayFirstWrite(server)
  const lease = await db.lease(600)
  const leadership = (): Leadership => new Leadership(db, Buffer.from('k'), CREATED, lease)
  const first = leadership()
  await Promise.all([first.proclaim('old'), first.proclaim('new')])
  t.equal(applyLate(), 'new')
  await leadership().proclaim('newest')
  t.equal(applyLate(), 'newest', 'also after a change that it has not seen')
})

t.test('a late registration does not bring back an old address', async t => {
  const { server, db } = await start(t)
  const applyLate = delayFirstWrite(server)
  const registration = await db.register('api', { address: 'old:1' })
  await registration.update({ address: 'new:1' })
  t.match(applyLate(), 'new:1')
})

t.test('a user who may only write can register', async t => {
  const { server, db } = await start(t)
  server.unary(RANGE, () => ({ code: status.PERMISSION_DENIED, details: 'etcdserver: permission denied' }))
  server.unary('etcdserverpb.KV/Put', () => ({}))
  await db.register('api', { address: 'own:1' })
  t.equal(server.count('etcdserverpb.KV/Put'), 1)
})

t.test('a retired lease ends with its last use, however busy the next one is', async t => {
  const clock = new ManualClock()
  const { db } = await start(t, { clock })
  const shared = new SharedLease(db, 600)
  const use = shared.use()
  const old = await use.lease
  shared.retire(old)
  const next = await shared.use().lease
  const [ofOld, ofNext] = [old, next].map(
    lease => t.capture(lease, 'release', lease.release.bind(lease)).calls,
  )
  const pass = async (): Promise<void> => clock.advance(1_000)
  await until(() => clock.now() > 10_000, 'time passes', 10_000, pass)
  t.equal(ofOld!.length, 0)
  use.end()
  await until(() => ofOld!.length === 1, 'it is released', 10_000, pass)
  t.equal(ofNext!.length, 0)
})
