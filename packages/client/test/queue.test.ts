import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type Queue } from '@kvorum/client'
import { FakeServer, until, type UnaryAnswer } from './fakeServer.js'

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
    kvs: String(key) === 'mail/jobs/' ? [JOB] : [],
  }))
  server.unary('etcdserverpb.KV/Txn', () => ({
    header: HEADER,
    succeeded: true,
    responses: [{ response_put: {} }],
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

interface Claims {
  readonly queue: Queue
  /** The value of the claim on the only job; null if there is none. */
  token: string | null
}

/** `respond` gets a function that applies the transaction, and the number of transactions so far. */
async function serveClaims(
  t: Test,
  respond: (apply: () => UnaryAnswer<typeof TXN>, count: number) => UnaryAnswer<typeof TXN>,
): Promise<Claims> {
  const server = await FakeServer.start(t)
  const client = await connect({ endpoints: server.endpoint, retry: { attemptsMax: 1 } })
  t.teardown(() => client.close())
  const claims: Claims = { queue: client.queue('mail'), token: null }
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 600 }))
  server.unary('etcdserverpb.KV/Range', ({ key }) => ({
    header: HEADER,
    kvs: String(key) === 'mail/jobs/' ? [JOB] : [],
  }))
  server.unary(TXN, ({ compare: [condition], success: [operation] }) =>
    respond(() => {
      if (operation!.request_put) claims.token = String(operation!.request_put.value)
      else if (String(condition!.value) === claims.token) claims.token = null
      return { header: HEADER, succeeded: true }
    }, server.count(TXN)),
  )
  return claims
}

t.test('a take that is aborted while it claims a job gives the job back', async t => {
  const enough = new AbortController()
  const claims = await serveClaims(t, apply => (enough.abort(new Error('enough')), apply()))
  await t.rejects(claims.queue.take({ signal: enough.signal }), { message: 'enough' })
  await until(() => claims.token === null, 'the claim is withdrawn')
})

t.test(
  'a take that fails after a lost response gives the job back once the server can be reached',
  async t => {
    const unsent = { code: status.UNAVAILABLE, details: 'No connection established' }
    const claims = await serveClaims(t, (apply, count) => {
      if (count === 1) return (apply(), LOST)
      return count <= 4 ? unsent : apply()
    })
    await t.rejects(claims.queue.take(), { code: 'ERR_KV_NOT_CONNECTED' })
    await until(() => claims.token === null, 'the claim is withdrawn')
  },
)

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

t.test('a job leaves alone the claim that another worker has made at the same revision', async t => {
  const server = await FakeServer.start(t)
  const client = await connect({ endpoints: server.endpoint })
  t.teardown(() => client.close())
  let token: string | null = null
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 600 }))
  server.unary('etcdserverpb.KV/Range', ({ key }) => ({
    header: HEADER,
    kvs: String(key) === 'mail/jobs/' ? [JOB] : [],
  }))
  server.unary(TXN, ({ compare: [condition], success: [operation] }) => {
    if (operation!.request_put) token = String(operation!.request_put.value)
    else if (condition!.create_revision === HEADER.revision || String(condition!.value) === token)
      token = null
    else return { header: HEADER, succeeded: false, responses: [{ response_range: { kvs: [JOB] } }] }
    return { header: HEADER, succeeded: true }
  })
  const job = await client.queue('mail').take()
  // A cluster that was restored from a snapshot has used the revision again.
  token = 'of another worker'
  await job.release()
  t.equal(token, 'of another worker')
  await t.rejects(job.done(), { code: 'ERR_KV_LOCK_LOST' })
})
