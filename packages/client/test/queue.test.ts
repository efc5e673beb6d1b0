import { status } from '@grpc/grpc-js'
import t from 'tap'
import { connect } from '@kvorum/client'
import { FakeServer } from './fakeServer.js'

const HEADER = { cluster_id: 1n, member_id: 1n, revision: 5, raft_term: 1 }
const TXN = 'etcdserverpb.KV/Txn'
const LOST = { code: status.UNAVAILABLE, details: 'connection dropped' }
const JOB = { key: Buffer.from('mail/jobs/1'), value: Buffer.from('letter'), create_revision: 5 }

t.test('a queue whose lease was refused asks for another one', async t => {
  const server = await FakeServer.start(t)
  const grants = [
    { code: status.RESOURCE_EXHAUSTED, details: 'etcdserver: mvcc: database space exceeded' },
    { ID: 7n, TTL: 10 },
  ]
  const revoked: bigint[] = []
  server.unary('etcdserverpb.Lease/LeaseGrant', () => grants.shift()!)
  server.unary('etcdserverpb.Lease/LeaseRevoke', ({ ID }) => (revoked.push(ID), {}))
  server.duplex('etcdserverpb.Lease/LeaseKeepAlive', () => undefined)
  server.unary('etcdserverpb.KV/Range', ({ key }) => ({
    header: HEADER,
    kvs: String(key).startsWith('mail/jobs/') ? [JOB] : [],
  }))
  server.unary('etcdserverpb.KV/Txn', () => ({
    header: HEADER,
    succeeded: true,
    responses: [{ response_txn: { succeeded: true } }],
  }))
  const client = await connect({ endpoints: server.endpoint })
  t.teardown(() => client.close())
  const queue = client.queue('mail')
  await t.rejects(queue.take(), { code: 'ERR_KV_NO_SPACE' })
  t.equal((await queue.take()).text(), 'letter')
  await queue.close()
  t.same(revoked, [7n])
})

t.test('a job is not added again after a lost response', async t => {
  const server = await FakeServer.start(t)
  const client = await connect({ endpoints: server.endpoint })
  t.teardown(() => client.close())
  const add = (left: readonly (typeof JOB)[]): Promise<void> => {
    const answers = [LOST]
    server.unary(TXN, () => answers.shift() ?? { header: HEADER, succeeded: left.length === 0 })
    server.unary('etcdserverpb.KV/Range', () => ({ header: HEADER, kvs: [...left] }))
    return client.queue('mail').add('letter')
  }
  await t.rejects(
    add([]),
    { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' },
    'a worker may have finished it already',
  )
  t.equal(server.count(TXN), 1)
  await t.resolves(add([JOB]), 'it is still in the queue')
})

t.test('a take can be aborted while it waits for its lease', async t => {
  const server = await FakeServer.start(t)
  const client = await connect({ endpoints: server.endpoint })
  t.teardown(() => client.close())
  const enough = new AbortController()
  server.unary('etcdserverpb.Lease/LeaseGrant', () => (enough.abort(new Error('enough')), 'silence'))
  server.unary('etcdserverpb.KV/Range', ({ key }) => ({
    header: HEADER,
    kvs: String(key) === 'mail/jobs/' ? [JOB] : [],
  }))
  await t.rejects(client.queue('mail').take({ signal: enough.signal }), { message: 'enough' })
})
