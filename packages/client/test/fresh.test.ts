import t, { type Test } from 'tap'
import { status } from '@grpc/grpc-js'
import { connect, op, type KvorumClient } from '@kvorum/client'
import { ERRORS } from '@kvorum/protocol'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const PUT = 'etcdserverpb.KV/Put'
const RANGE = 'etcdserverpb.KV/Range'
const TXN = 'etcdserverpb.KV/Txn'
const STATUS = 'etcdserverpb.Maintenance/Status'

/** One server that leads, and one behind it; each says how its reads were asked for. */
async function pairOf(t: Test) {
  const store = { revision: 10, behind: 10 }
  const servers = [await FakeServer.start(t), await FakeServer.start(t)] as const
  const reads: string[] = []
  for (const [at, server] of servers.entries()) {
    const name = ['leader', 'follower'][at]!
    const answer = (isLocal: boolean) => {
      reads.push(isLocal ? name : 'majority')
      return { header: { revision: isLocal && at === 1 ? store.behind : store.revision } }
    }
    server.unary(PUT, () => ({ header: { revision: ++store.revision } }))
    server.unary(RANGE, ({ serializable, revision }) => {
      if (!serializable || at === 0 || revision <= store.behind) return answer(serializable)
      reads.push('future')
      return {
        code: status.OUT_OF_RANGE,
        details: 'etcdserver: mvcc: required revision is a future revision',
      }
    })
    server.unary(TXN, ({ success }) => answer(success[0]!.request_range!.serializable))
  }
  const clock = new ManualClock()
  const db = await connect({ endpoints: servers.map(({ endpoint }) => endpoint), clock, toLeader: false })
  t.teardown(() => db.close())
  const connected = (): boolean => servers.every(server => server.calls.length > 0)
  await until(connected, 'both connected', 10_000, () => db.get('k'))
  return { store, servers, reads, clock, db }
}

type Pair = Awaited<ReturnType<typeof pairOf>>

/** Who answered two reads, one by each server. */
async function twice(reads: string[], read: () => Promise<unknown>): Promise<string[]> {
  reads.length = 0
  await read()
  await read()
  return [...reads].sort()
}

t.test('own writes are read, whoever answers', async t => {
  const { store, reads, clock, db } = await pairOf(t)
  const local = (): Promise<unknown> => db.get('k', { serializable: true })
  t.same(await twice(reads, local), ['follower', 'leader'])
  await db.put('k', 'v')
  t.same(await twice(reads, local), ['follower', 'leader', 'majority'], 'it is behind')
  t.same(await twice(reads, local), ['leader', 'leader'], 'and is left alone for a moment')
  clock.advance(100)
  const txn = (): Promise<unknown> => db.txn({ success: [op.range('k', { serializable: true })] })
  t.same(await twice(reads, txn), ['follower', 'leader', 'majority'], 'in a transaction, too')
  clock.advance(100)
  const { revision } = store
  const then = (): Promise<unknown> => db.get('k', { serializable: true, revision })
  t.same(await twice(reads, then), ['future', 'leader', 'majority'], 'and at a revision')
  clock.advance(100)
  store.behind = revision
  t.same(await twice(reads, local), ['follower', 'leader'], 'it has caught up')
})

t.test('what a watch tells has been seen', async t => {
  const { store, servers, reads, db } = await pairOf(t)
  const told = { header: { revision: 15 }, watch_id: 0n }
  for (const server of servers)
    server.duplex('etcdserverpb.Watch/Watch', stream =>
      stream.on('data', () => {
        stream.write({ ...told, created: true })
      }),
    )
  const watch = db.watch('k')
  await watch.started
  store.revision = 15
  const local = (): Promise<unknown> => db.get('k', { serializable: true })
  t.same(await twice(reads, local), ['follower', 'leader', 'majority'])
})

t.test('a store that was set back is believed', async t => {
  const { store, reads, clock, db } = await pairOf(t)
  await db.put('k', 'v')
  store.revision = store.behind = 3
  const local = (): Promise<unknown> => db.get('k', { serializable: true })
  reads.length = 0
  await local()
  await local()
  t.same(reads.length, 3, 'a majority says so once')
  clock.advance(100)
  t.same(await twice(reads, local), ['follower', 'leader'])
})

t.test('answers of a bounded age', async t => {
  const { store, reads, clock, db } = await pairOf(t)
  const aged = async (maxAgeMs: number): Promise<string> => {
    reads.length = 0
    await db.get('k', { maxAgeMs })
    return reads.map(read => (read === 'majority' ? read : 'local')).join()
  }
  await db.get('k')
  t.equal(await aged(100), 'local')
  clock.advance(99)
  t.equal(await aged(100), 'local')
  clock.advance(1)
  t.equal(await aged(100), 'majority', 'too long ago')
  t.equal(await aged(100), 'local', 'that one counts')
  t.equal(await aged(0), 'majority')
  clock.advance(100)
  await db.get('k', { serializable: true })
  t.equal(await aged(100), 'majority', 'what one server says proves nothing')
  clock.advance(100)
  store.behind = store.revision + 1
  await db.put('k', 'v')
  t.equal(await aged(100), 'local', 'a write proves as much')
  clock.advance(1)
  t.equal(await aged(1), 'majority')
})

t.test('what takes long to answer is as old as its question', async t => {
  const { clock, db, servers, reads } = await pairOf(t)
  for (const server of servers)
    server.unary(PUT, () => {
      clock.advance(60)
      return { header: { revision: 10 } }
    })
  clock.advance(1_000)
  await db.put('k', 'v')
  reads.length = 0
  await db.get('k', { maxAgeMs: 60 })
  t.same(reads, ['majority'])
})

t.test('a bounded age can be told wherever entries are read', async t => {
  const { db, reads } = await pairOf(t)
  const options = { maxAgeMs: 1_000 }
  const all = async (db: KvorumClient): Promise<void> => {
    await db.count({ prefix: 'k' }, options)
    await db.range({ prefix: 'k' }, options)
    for await (const _ of db.entries({ prefix: 'k' }, options));
    await db.namespace('x').get('k', options)
  }
  await db.put('k', 'v')
  await db.get('k')
  reads.length = 0
  await all(db)
  t.ok(reads.filter(read => read !== 'majority').length >= 4, reads.join())
})

/** A voter that is asked by all, and a learner that knows by itself how old its copy is; each read as it was asked for. */
async function withLearner(t: Test) {
  const servers = [await FakeServer.start(t), await FakeServer.start(t)] as const
  const [voter, learner] = servers
  const reads: string[] = []
  const store = { revision: 10, known: 10, ageMs: 40, isCutOff: false }
  voter.unary(PUT, () => ({ header: { revision: ++store.revision } }))
  voter.unary(RANGE, () => {
    reads.push('voter')
    return store.isCutOff
      ? { code: status.UNAVAILABLE, details: 'gone' }
      : { header: { revision: store.revision } }
  })
  const refusal = { code: status.FAILED_PRECONDITION, details: 'etcdserver: rpc not supported for learner' }
  learner.unary(PUT, () => refusal)
  learner.unary(RANGE, ({ serializable, max_age_ms }) => {
    if (!serializable && max_age_ms === 0) {
      reads.push('refused')
      return refusal
    }
    if (store.isCutOff) return { code: status.UNAVAILABLE, details: ERRORS.tooOld.text }
    const isOwn = store.ageMs < max_age_ms
    reads.push(isOwn ? 'own' : 'asked')
    if (!isOwn) store.known = store.revision
    return { header: { revision: store.known, age_ms: isOwn ? store.ageMs : 0 } }
  })
  // Of the voter nobody learns how far away it is.
  voter.unary(STATUS, () => ({ code: status.UNAVAILABLE, details: 'busy' }))
  learner.unary(STATUS, () => ({}))
  const endpoints = servers.map(({ endpoint }) => endpoint)
  const clock = new ManualClock()
  const db = await connect({ endpoints, clock, toLeader: false })
  t.teardown(() => db.close())
  const isNear = async (): Promise<boolean> => {
    reads.length = 0
    await db.get('k', { maxAgeMs: 500 })
    return reads.join() === 'own'
  }
  return { db, reads, store, isNear }
}

t.test('a learner is asked only for what may be old', async t => {
  const { db, reads, isNear } = await withLearner(t)
  for (let at = 0; at < 8; at++) await db.get('k')
  t.equal(reads.filter(read => read === 'refused').length, 1, 'one refusal is enough')
  t.equal(reads.filter(read => read === 'voter').length, 8, 'and nobody notices')
  await until(() => reads.join() === 'own', 'the nearest is known', 10_000, isNear)
  for (let at = 0; at < 8; at++) t.ok(await isNear())
})

t.test('a copy that is older than what was written asks the others once', async t => {
  const { db, reads, store, isNear } = await withLearner(t)
  await until(() => reads.join() === 'own', 'the nearest is known', 10_000, isNear)
  await db.put('k', 'v')
  t.not(store.known, store.revision)
  t.notOk(await isNear())
  t.same(reads, ['own', 'asked'])
  t.ok(await isNear())
})

t.test('where nobody can tell how old a copy is, the refusal says so', async t => {
  const { db, store } = await withLearner(t)
  await db.get('k', { maxAgeMs: 500 })
  store.isCutOff = true
  const read = db.get('k', { maxAgeMs: 500, retry: { attemptsMax: 1 } })
  await t.rejects(read, { code: 'ERR_KV_TOO_OLD', outcome: 'notApplied' })
})

/** Starts a put that is applied at once, but whose response is lost. The returned function lets it retry. */
async function lostPut({ store, servers, clock, db }: Pair): Promise<() => Promise<unknown>> {
  let first: number | null = null
  for (const server of servers) {
    server.unary('kvorum.v1.Sessions/Open', () => ({ session: 2n ** 63n + 9n, lease: 5n, ttl: 60 }))
    server.unary(PUT, ({ key }) => {
      if (String(key) !== 'lost') return { header: { revision: ++store.revision } }
      if (first !== null) return { header: { revision: first } }
      first = ++store.revision
      return { code: status.UNAVAILABLE, details: 'connection dropped' }
    })
  }
  const put = db.put('lost', 'v')
  await until(() => first !== null && clock.pending === 1, 'it waits to retry')
  return () => (clock.advance(100), put)
}

/** Makes every server's own copy stay at the current revision. */
function freezeCopies({ store, servers }: Pair): void {
  const frozen = store.revision
  for (const server of servers)
    server.unary(RANGE, ({ serializable }) => ({
      header: { revision: serializable ? frozen : store.revision },
    }))
}

t.test('the old response to a retried write does not make the client forget newer writes', async t => {
  const pair = await pairOf(t)
  const retry = await lostPut(pair)
  freezeCopies(pair)
  const { revision } = await pair.db.put('k', 'v')
  await retry()
  t.equal((await pair.db.range('k', { serializable: true })).revision, revision)
})

t.test('nor does it count as recent news from a majority', async t => {
  const pair = await pairOf(t)
  const retry = await lostPut(pair)
  freezeCopies(pair)
  const byAnotherClient = ++pair.store.revision
  await retry()
  t.equal((await pair.db.range('k', { maxAgeMs: 50 })).revision, byAnotherClient)
})

t.test('keys that the client has deleted by revoking their lease are not read again', async t => {
  const pair = await pairOf(t)
  const { store, servers, db } = pair
  for (const server of servers)
    server.unary('etcdserverpb.Lease/LeaseRevoke', () => ({ header: { revision: ++store.revision } }))
  freezeCopies(pair)
  await db.revokeLease(7n)
  t.equal((await db.range('k', { serializable: true })).revision, store.revision)
})
