import { once } from 'node:events'
import t from 'tap'
import { connect, KvorumClient, type Lease } from '@kvorum/client'
import { codec, type InProcessCalls } from '@kvorum/protocol'
import { FakeServer, until, type FakeStream } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const KEEP_ALIVE = 'etcdserverpb.Lease/LeaseKeepAlive'
const RANGE = 'etcdserverpb.KV/Range'

t.test('a late response extends a lease from the time its own renewal was sent', async t => {
  const server = await FakeServer.start(t)
  const streams: FakeStream<typeof KEEP_ALIVE>[] = []
  server.unary('etcdserverpb.Lease/LeaseGrant', ({ ID }) => ({ ID, TTL: 9 }))
  server.duplex(KEEP_ALIVE, stream => stream.once('data', () => streams.push(stream)))
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, clock })
  t.teardown(() => db.close())
  const lease = await db.lease(9, { id: 1n })
  await until(() => streams.length === 1, 'the first renewal')
  const respond = async (): Promise<void> => {
    // The loss of another lease shows that the client has read the response before it.
    const marker = await db.lease(9, { id: 2n })
    streams[0]!.write({ ID: lease.id, TTL: 9 })
    streams[0]!.write({ ID: marker.id, TTL: 0 })
    await once(marker, 'lost')
  }
  // Renewals are sent at 0, 3, 6 and 9 s. The first three get their responses at 0, 8 and 9.5 s.
  for (const ms of [0, 8_000, 1_500]) {
    clock.advance(ms)
    await respond()
  }
  clock.advance(5_499)
  t.equal(lease.signal.aborted, false)
  clock.advance(1)
  t.equal(lease.signal.aborted, true, '9 s after the renewal at 6 s')
})

t.test('no stream stays open for a lease that is released at once', async t => {
  const streams = { opened: 0, canceled: 0 }
  const calls: InProcessCalls = {
    unary: (_path, _request, _fields, answered) => {
      setImmediate(answered, codec('etcdserverpb.LeaseGrantResponse').encode({ ID: 1n, TTL: 9 }))
      return () => undefined
    },
    stream: () => {
      streams.opened++
      return { send: () => undefined, halfClose: () => undefined, cancel: () => void streams.canceled++ }
    },
  }
  const db = new KvorumClient({ endpoints: 'own' }, new Map([['own', () => calls]]))
  t.teardown(() => db.close())
  const lease = await db.lease(9)
  lease.release()
  await new Promise(resolve => setImmediate(resolve))
  t.equal(streams.canceled, streams.opened)
})

for (const responder of ['the other server', 'the slow server'] as const)
  t.test(`when a server leaves a renewal unanswered, the lease is kept by ${responder}`, async t => {
    const servers = [await FakeServer.start(t), await FakeServer.start(t)]
    const asked: { readonly server: FakeServer; readonly stream: FakeStream<typeof KEEP_ALIVE> }[] = []
    for (const server of servers) {
      server.unary('etcdserverpb.Lease/LeaseGrant', ({ ID }) => ({ ID, TTL: 9 }))
      server.duplex(KEEP_ALIVE, stream => stream.once('data', () => asked.push({ server, stream })))
    }
    const clock = new ManualClock()
    const db = await connect({ endpoints: servers.map(({ endpoint }) => endpoint), clock, toLeader: false })
    t.teardown(() => db.close())
    const bothUsed = (): boolean => servers.every(server => server.count(RANGE) > 0)
    await until(bothUsed, 'both are connected', 10_000, () => db.get('k'))
    const lease = await db.lease(9, { id: 1n })
    const grantedAt = clock.now()
    await until(() => asked.length === 1, 'the first renewal')
    clock.advance(3_000)
    const isBeforeNext = (): boolean => clock.now() < grantedAt + 5_000
    await until(
      () => asked.length === 2,
      'a second stream',
      10_000,
      async () => clock.advance(isBeforeNext() ? 50 : 0),
    )
    t.not(asked[1]!.server, asked[0]!.server)
    const { stream } = asked[responder === 'the slow server' ? 0 : 1]!
    const marker = await db.lease(9, { id: 2n })
    for (const TTL of [9, 9]) stream.write({ ID: lease.id, TTL })
    stream.write({ ID: marker.id, TTL: 0 })
    await once(marker, 'lost')
    clock.advance(grantedAt + 11_000 - clock.now())
    t.equal(lease.signal.aborted, false)
  })

t.test('a lease is not affected by an earlier one with the same id', async t => {
  const server = await FakeServer.start(t)
  const ttls = [3, 9]
  server.unary('etcdserverpb.Lease/LeaseGrant', ({ ID }) => ({ ID, TTL: ttls.shift()! }))
  server.duplex(KEEP_ALIVE, () => undefined)
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, clock })
  t.teardown(() => db.close())
  const earlier = await db.lease(3, { id: 1n })
  const lease = await db.lease(9, { id: 1n })
  t.match(earlier.signal.reason, { code: 'ERR_KV_LEASE_LOST' }, 'its id was free, so it had ended')
  earlier.release()
  clock.advance(8_999)
  t.equal(lease.signal.aborted, false)
  clock.advance(1)
  t.equal(lease.signal.aborted, true, 'the client still looks after it')
})

t.test('many leases are spread over a limited number of streams', async t => {
  const streams: { readonly leases: Set<bigint>; isOpen: boolean }[] = []
  const calls: InProcessCalls = {
    unary: (_path, request, _fields, answered) => {
      const grant = codec('etcdserverpb.LeaseGrantRequest').decode(request)
      setImmediate(answered, codec('etcdserverpb.LeaseGrantResponse').encode(grant))
      return () => undefined
    },
    stream: () => {
      const stream = { leases: new Set<bigint>(), isOpen: true }
      streams.push(stream)
      return {
        send: request =>
          void stream.leases.add(codec('etcdserverpb.LeaseKeepAliveRequest').decode(request).ID),
        halfClose: () => undefined,
        cancel: () => void (stream.isOpen = false),
      }
    },
  }
  const clock = new ManualClock()
  const db = new KvorumClient({ endpoints: 'own', clock }, new Map([['own', () => calls]]))
  t.teardown(() => db.close())
  const leases: Lease[] = []
  const grantUpTo = async (count: number): Promise<number[]> => {
    while (leases.length < count) leases.push(await db.lease(9, { id: BigInt(leases.length + 1) }))
    clock.advance(3_000)
    await until(
      () => streams.reduce((sum, stream) => sum + stream.leases.size, 0) === count,
      'all are renewed',
    )
    return streams.map(stream => stream.leases.size)
  }
  t.same(await grantUpTo(150), [64, 64, 22])
  t.same(await grantUpTo(3_200), Array<number>(32).fill(100))
  await db.lease(9, { id: 150n })
  t.match(leases[149]!.signal.reason, { code: 'ERR_KV_LEASE_LOST' }, 'its id was granted again')
  await db.close()
  t.notOk(streams.some(({ isOpen }) => isOpen))
})

t.test('a stream is replaced before it has sent as much as a proxy allows', async t => {
  const streams: { bytes: number; isOpen: boolean }[] = []
  const calls: InProcessCalls = {
    unary: (_path, request, _fields, answered) => {
      const grant = codec('etcdserverpb.LeaseGrantRequest').decode(request)
      setImmediate(answered, codec('etcdserverpb.LeaseGrantResponse').encode(grant))
      return () => undefined
    },
    stream: (_path, _fields, { message }) => {
      const stream = { bytes: 0, isOpen: true }
      streams.push(stream)
      const send = (request: Buffer): void => {
        stream.bytes += 5 + request.length
        const { ID } = codec('etcdserverpb.LeaseKeepAliveRequest').decode(request)
        message(codec('etcdserverpb.LeaseKeepAliveResponse').encode({ ID, TTL: 9 }), () => undefined)
      }
      return { send, halfClose: () => undefined, cancel: () => void (stream.isOpen = false) }
    },
  }
  const clock = new ManualClock()
  const db = new KvorumClient({ endpoints: 'own', clock }, new Map([['own', () => calls]]))
  t.teardown(() => db.close())
  const leases: Lease[] = []
  while (leases.length < 64) leases.push(await db.lease(9, { id: 2n ** 62n + BigInt(leases.length) }))
  while (streams.length < 2 && streams[0]!.bytes < 1024 * 1024) {
    clock.advance(1_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  t.ok(streams[0]!.bytes < 1024 * 1024)
  t.match(streams, [{ isOpen: false }, { isOpen: true }])
  t.notOk(leases.some(({ signal }) => signal.aborted))
})

t.test('a lease that is lost because the password has changed says so', async t => {
  const server = await FakeServer.start(t)
  let logins = 0
  const details = 'etcdserver: authentication failed, invalid user ID or password'
  server.unary('etcdserverpb.Auth/Authenticate', () =>
    ++logins === 1 ? { token: 'old' } : { code: 3, details },
  )
  server.unary('etcdserverpb.Lease/LeaseGrant', ({ ID }) => ({ ID, TTL: 9 }))
  server.duplex(KEEP_ALIVE, stream =>
    stream.emit('error', { code: 16, details: 'etcdserver: invalid auth token' }),
  )
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, clock, auth: { username: 'ann', password: 'old' } })
  t.teardown(() => db.close())
  const lease = await db.lease(9, { id: 1n })
  await until(
    () => logins > 2,
    'a refused login',
    undefined,
    async () => clock.advance(5),
  )
  clock.advance(9_000)
  t.match(lease.signal.reason, {
    code: 'ERR_KV_LEASE_LOST',
    message: `lease 1 could not be renewed for 9 s and may have expired: ${details}`,
    cause: { code: 'ERR_KV_AUTH_FAILED' },
  })
})
