import { status } from '@grpc/grpc-js'
import { connect, type KvorumClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { ERRORS } from '@kvorum/protocol'
import { systemClock } from '#src/clock.js'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const LOST = { code: status.UNAVAILABLE, details: 'connection dropped' }
const REFUSED = { code: status.INVALID_ARGUMENT, details: 'etcdserver: key not found' }

const OPEN = 'kvorum.v1.Sessions/Open'
const RENEW = 'etcdserverpb.Lease/LeaseKeepAlive'
const LENDABLE = 2n ** 63n + 9n

interface Rig {
  readonly fake: FakeServer
  readonly db: KvorumClient
  /** The sessions that came with the puts, with the writes of each numbered from 1. */
  readonly tags: string[]
}

/** `answers`: to the puts, in turn; then all succeed. */
async function rigged(t: Test, answers: readonly (typeof LOST)[], options = {}): Promise<Rig> {
  const fake = await FakeServer.start(t)
  const tags: string[] = []
  fake.unary(OPEN, () => ({ session: LENDABLE, lease: 5n, ttl: 60 }))
  const firsts = new Map<string, number>()
  fake.unary('etcdserverpb.KV/Put', (_, metadata) => {
    const [id, ...numbers] = String(metadata.get('kvorum-session')[0]).split(':')
    if (!firsts.has(id!)) firsts.set(id!, Number(numbers[1]))
    tags.push([id, ...numbers.map(number => Number(number) - firsts.get(id!)! + 1)].join(':'))
    return answers[tags.length - 1] ?? { header: { revision: 5 } }
  })
  const db = await connect({
    endpoints: fake.endpoint,
    retry: { initialMs: 1 },
    ...options,
  })
  t.teardown(() => db.close())
  return { fake, db, tags }
}

t.test('a write whose answer is lost is sent again as the same', async t => {
  const { db, tags, fake } = await rigged(t, [LOST, LOST])
  t.equal((await db.put('k', 'v')).revision, 5)
  await db.put('k', 'w')
  t.strictSame(
    tags.map(tag => tag.slice(tag.indexOf(':') + 1)),
    ['1:1', '1:1', '1:1', '2:2'],
  )
  t.equal(fake.count(OPEN), 1)
})

t.test('a write that is pausing before a retry rejects as soon as the client is closed', async t => {
  const clock = new ManualClock()
  const timers = t.capture(clock, 'timer', clock.timer.bind(clock))
  const { db } = await rigged(t, [LOST], { clock, retry: { initialMs: 246 } })
  let failure: unknown = null
  db.put('k', 'v').catch((error: unknown) => (failure = error))
  await until(() => timers.calls.some(({ args }) => args[0] === 123), 'the pause')
  await db.close()
  await until(() => failure !== null, 'the write rejects')
  t.match(failure, { code: 'ERR_KV_CLOSED', outcome: 'unknown' })
  t.equal(clock.pending, 0)
})

t.test('a read that is pausing before a retry leaves no timer behind when the client is closed', async t => {
  const clock = new ManualClock()
  const timers = t.capture(clock, 'timer', clock.timer.bind(clock))
  const { db, fake } = await rigged(t, [], { clock, retry: { initialMs: 246 } })
  fake.unary('etcdserverpb.KV/Range', () => LOST)
  const read = t.rejects(db.get('k'), { code: 'ERR_KV_CLOSED' })
  await until(() => timers.calls.some(({ args }) => args[0] === 123), 'the pause')
  await db.close()
  await read
  t.equal(clock.pending, 0)
})

t.test('a refusal that judges the write holds for all its sendings', async t => {
  const { db } = await rigged(t, [LOST, REFUSED])
  await t.rejects(db.put('k', 'v', { keepValue: false }), {
    code: 'ERR_KV_KEY_NOT_FOUND',
    outcome: 'notApplied',
  })
})

t.test('any other refusal says nothing of an earlier sending', async t => {
  const denied = { code: status.PERMISSION_DENIED, details: 'etcdserver: permission denied' }
  const { db } = await rigged(t, [LOST, denied, denied])
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' })
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_PERMISSION_DENIED', outcome: 'notApplied' })
})

t.test('servers without sessions get plain writes, which are not repeated', async t => {
  const { db, fake, tags } = await rigged(t, [LOST])
  fake.unary(OPEN, () => ({
    code: status.UNIMPLEMENTED,
    details: 'unknown service kvorum.v1.Sessions',
  }))
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' })
  await db.put('k', 'v')
  t.strictSame(tags, ['undefined', 'undefined'])
  t.equal(fake.count('etcdserverpb.Lease/LeaseGrant'), 0)
  t.equal(fake.count(OPEN), 1)
})

t.test('more writes at once than a session can have take another', async t => {
  // Time stands still: on a slow machine, writes would give up waiting for the second session.
  const { db, fake, tags } = await rigged(t, [], { clock: new ManualClock() })
  await Promise.all(Array.from({ length: 300 }, () => db.put('k', 'v')))
  const parts = tags.map(tag => tag.split(':').map(Number))
  t.ok(
    parts.every(([, sequence, below]) => sequence! - below! < 256),
    'servers keep no more answers',
  )
  t.equal(fake.count(OPEN), 2)
})

/** Time that tests can skip. */
function skipping() {
  const clock = { skipped: 0, ...systemClock }
  clock.now = () => performance.now() + clock.skipped
  return clock
}

const sessionsOf = (tags: readonly string[]): string[] => tags.map(tag => tag.split(':')[0]!)

t.test('a burst keeps waiting for sessions as long as each is opened in time', async t => {
  const clock = new ManualClock()
  const { db, fake } = await rigged(t, [], { clock, pipelining: false })
  const sessions: string[] = []
  fake.unary(OPEN, () => {
    clock.advance(600)
    return { session: LENDABLE + BigInt(fake.count(OPEN)), lease: BigInt(fake.count(OPEN)), ttl: 60 }
  })
  fake.unary('etcdserverpb.KV/Put', (_, metadata) => {
    sessions.push(String(metadata.get('kvorum-session')[0]))
    return 'silence'
  })
  for (let i = 0; i < 600; i++) db.put('k', 'v', { timeoutMs: 60_000 }).catch(() => undefined)
  await until(() => sessions.length === 600, 'all are there')
  t.notOk(sessions.includes('undefined'))
  t.equal(fake.count(OPEN), 3)
})

t.test('a session that is slow in most shards is exchanged after a while', async t => {
  const clock = skipping()
  const { db, fake, tags } = await rigged(t, [], { clock, exactlyOnce: true })
  const ids = [7n, 8n, LENDABLE]
  fake.unary(OPEN, () => ({ session: ids.shift()!, lease: 5n, ttl: 60, slow: true }))
  for (const pause of [0, 5_000, 5_000, 5_000, 10_000]) {
    clock.skipped += pause
    await db.put('k', 'v')
  }
  t.strictSame(sessionsOf(tags), ['7', '8', '8', `${LENDABLE}`, `${LENDABLE}`])
})

t.test('a session is renewed by writes alone, and another is opened after a long silence', async t => {
  const clock = skipping()
  const { db, fake, tags } = await rigged(t, [], { clock })
  let last = LENDABLE
  fake.unary(OPEN, () => ({ session: last++, lease: 5n, ttl: 60 }))
  const renewals = (): number => fake.count(RENEW)
  fake.duplex(RENEW, stream => stream.on('data', ({ ID }) => stream.write({ ID, TTL: 60 })))
  for (const pause of [0, 15_000, 10_000]) {
    clock.skipped += pause
    await db.put('k', 'v')
  }
  await until(() => renewals() === 1, 'the renewal')
  // Seen only by what follows from it.
  await until(
    () => tags.length > 40,
    'writes',
    10_000,
    () => db.put('k', 'v'),
  )
  clock.skipped += 25_000
  await db.put('k', 'v')
  t.strictSame(new Set(sessionsOf(tags)), new Set([`${LENDABLE}`]), 'renewed')
  clock.skipped += 59_000
  await db.put('k', 'v')
  t.equal(sessionsOf(tags).at(-1), `${LENDABLE + 1n}`, 'it may end before the write has been sent twice')
})

const GONE = { code: status.NOT_FOUND, details: ERRORS.sessionNotFound.text }

t.test('a session that the servers no longer have leaves a write in doubt, and is replaced', async t => {
  const { db, tags, fake } = await rigged(t, [GONE])
  let last = LENDABLE
  fake.unary(OPEN, () => ({ session: last++, lease: 5n, ttl: 60 }))
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_SESSION_NOT_FOUND', outcome: 'unknown' })
  await db.put('k', 'v')
  t.strictSame(sessionsOf(tags), [`${LENDABLE}`, `${LENDABLE + 1n}`])
})

t.test('after a lost answer nobody can tell any more', async t => {
  const { db } = await rigged(t, [LOST, GONE])
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' })
  await db.put('k', 'v')
})

const FULL = { code: status.RESOURCE_EXHAUSTED, details: ERRORS.noSpace.text }

t.test('where servers refuse sessions, writes are plain unless the program insists', async t => {
  const { db, fake, tags } = await rigged(t, [])
  fake.unary(OPEN, () => FULL)
  for (let turn = 0; turn < 5; turn++) await db.put('k', 'v')
  t.strictSame(new Set(tags), new Set(['undefined']))
  t.equal(fake.count(OPEN), 1, 'and does not ask each time')
  const strict = await connect({ endpoints: fake.endpoint, exactlyOnce: true })
  t.teardown(() => strict.close())
  await t.rejects(strict.put('k', 'v'), { code: 'ERR_KV_NO_SPACE', outcome: 'notApplied' })
  const never = await connect({ endpoints: fake.endpoint, exactlyOnce: false })
  t.teardown(() => never.close())
  await never.put('k', 'v')
  t.equal(fake.count(OPEN), 2)
})

t.test('a server of an older release has a lease granted first', async t => {
  const { db, fake, tags } = await rigged(t, [], { exactlyOnce: true })
  const missing = { code: status.NOT_FOUND, details: ERRORS.leaseNotFound.text }
  fake.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 3n, TTL: 60 }))
  fake.unary(OPEN, ({ lease }) => (lease === 3n ? { session: 7n } : missing))
  await db.put('k', 'v')
  t.strictSame(tags, ['7:1:1'])
})

t.test('who waits for a session gives up alone', async t => {
  const { db, fake } = await rigged(t, [], { exactlyOnce: true })
  let isHeld = true
  fake.unary(OPEN, () => (isHeld ? 'silence' : { session: LENDABLE, lease: 5n, ttl: 60 }))
  const gone = new AbortController()
  const first = db.put('k', 'v', { signal: gone.signal })
  const second = db.put('k', 'w', { timeoutMs: 20_000 })
  await until(() => fake.count(OPEN) === 1, 'the question')
  gone.abort(new Error('enough'))
  await t.rejects(first, { message: 'enough' })
  isHeld = false
  fake.cut()
  t.equal((await second).revision, 5)
})

t.test(
  'a write that can do without a session does not wait for long, and the next ones do not wait',
  async t => {
    const { db, fake, tags } = await rigged(t, [])
    fake.unary(OPEN, () => 'silence')
    for (let turn = 0; turn < 20; turn++) await db.put('k', 'v')
    t.strictSame(new Set(tags), new Set(['undefined']))
    t.equal(fake.count(OPEN), 1)
  },
)

t.test('a write that insists on a session is not sent if its time runs out before it has one', async t => {
  const clock = new ManualClock()
  const { db, fake, tags } = await rigged(t, [], { exactlyOnce: true, clock })
  fake.unary(OPEN, () => 'silence')
  const unsent = { code: 'ERR_KV_DEADLINE_EXCEEDED', outcome: 'notApplied', retryable: true }
  const write = db.put('k', 'v', { timeoutMs: 500 })
  await until(() => fake.count(OPEN) === 1, 'the request for a session')
  clock.advance(500)
  await t.rejects(write, unsent)
  await t.rejects(db.put('k', 'v', { timeoutMs: 0 }), unsent)
  t.strictSame(tags, [])
})

t.test('a client that began with etcd opens a session once kvorum has taken its place', async t => {
  const clock = skipping()
  const { db, fake, tags } = await rigged(t, [], { clock, exactlyOnce: true })
  fake.unary(OPEN, () => ({ code: status.UNIMPLEMENTED, details: 'unknown service kvorum.v1.Sessions' }))
  for (const pause of [0, 30_000, 30_000]) {
    clock.skipped += pause
    await db.put('k', 'v')
  }
  t.equal(fake.count(OPEN), 2, 'etcd is asked once a minute')
  fake.unary(OPEN, () => ({ session: LENDABLE, lease: 5n, ttl: 60 }))
  clock.skipped += 60_000
  await db.put('k', 'v')
  t.strictSame(sessionsOf(tags), ['undefined', 'undefined', 'undefined', `${LENDABLE}`])
})

t.test('a session is given up when another cluster answers, which may ignore it', async t => {
  const { db, fake } = await rigged(t, [])
  const PUT = 'etcdserverpb.KV/Put'
  fake.unary(OPEN, () => ({ header: { cluster_id: 1n }, session: LENDABLE, lease: 5n, ttl: 60 }))
  fake.unary(PUT, () => ({ header: { cluster_id: 1n } }))
  for (let turn = 0; turn < 2; turn++) await db.put('k', 'v')
  t.equal(fake.count(OPEN), 1)
  // An etcd with a copy of the data, including the lease of the session.
  fake.unary(OPEN, () => ({ code: status.UNIMPLEMENTED, details: 'unknown service kvorum.v1.Sessions' }))
  fake.unary(PUT, () => (fake.count(PUT) === 4 ? LOST : { header: { cluster_id: 2n } }))
  await db.put('k', 'v')
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' })
  t.equal(fake.count(PUT), 4, 'etcd would have applied it twice')
})

t.test('a session in which another client has written is replaced', async t => {
  const taken = { code: status.FAILED_PRECONDITION, details: ERRORS.sequenceAcknowledged.text }
  const { db, tags, fake } = await rigged(t, [taken])
  let last = LENDABLE
  fake.unary(OPEN, () => ({ session: last++, lease: 5n, ttl: 60 }))
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_SEQUENCE_ACKNOWLEDGED' })
  await db.put('k', 'v')
  t.strictSame(sessionsOf(tags), [`${LENDABLE}`, `${LENDABLE + 1n}`])
})

t.test('two clients that were given the same session id do not use the same sequence numbers', async t => {
  const fake = await FakeServer.start(t)
  const tags = new Set<string>()
  fake.unary(OPEN, () => ({ session: LENDABLE, lease: 5n, ttl: 60 }))
  fake.unary('etcdserverpb.KV/Put', (_, metadata) => {
    tags.add(String(metadata.get('kvorum-session')[0]))
    return { header: { revision: 5 } }
  })
  for (const random of [0.25, 0.2501]) {
    const clock = Object.assign(new ManualClock(), { random: () => random })
    await using db = await connect({ endpoints: fake.endpoint, clock })
    for (const value of ['1', '2', '3']) await db.put('k', value)
  }
  t.equal(tags.size, 6)
})

t.test('a session is left to expire once a shard has been too full for its write', async t => {
  const clock = skipping()
  const full = { code: status.RESOURCE_EXHAUSTED, details: ERRORS.tooManyRequests.text }
  const { db, fake } = await rigged(t, [full], { clock, retry: { attemptsMax: 1 } })
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_TOO_MANY_REQUESTS' })
  for (const pause of [0, 25_000, 10_000]) {
    clock.skipped += pause
    await db.put('k', 'v')
  }
  t.same([fake.count(RENEW), fake.count(OPEN)], [0, 2])
})
