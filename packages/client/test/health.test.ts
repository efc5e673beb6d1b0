import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type ConnectOptions, type KvorumClient } from '@kvorum/client'
import { FakeServer, until } from './fakeServer.js'
import { HastyClock, ManualClock } from './manualClock.js'

const RANGE = 'etcdserverpb.KV/Range'

interface Rig {
  readonly servers: readonly FakeServer[]
  readonly db: KvorumClient
}

/** A client that is connected to two servers. */
async function start(t: Test, options: Partial<ConnectOptions>): Promise<Rig> {
  const servers = [await FakeServer.start(t), await FakeServer.start(t)]
  const db = await connect({
    endpoints: servers.map(({ endpoint }) => endpoint),
    toLeader: false,
    ...options,
  })
  t.teardown(() => db.close())
  const connected = (): boolean => servers.every(server => server.count(RANGE) > 0)
  await until(connected, 'both are connected', 10_000, () => db.get('k'))
  return { servers, db }
}

/** How many of four reads each server gets. */
async function shares({ servers, db }: Rig): Promise<number[]> {
  for (const server of servers) server.calls.length = 0
  for (let i = 0; i < 4; i++) await db.get('k')
  return servers.map(server => server.count(RANGE))
}

t.test('a server stays in use when the client closes a watch on it', async t => {
  const rig = await start(t, { clock: new ManualClock() })
  for (const server of rig.servers)
    server.duplex('etcdserverpb.Watch/Watch', stream =>
      stream.on('data', () => stream.write({ created: true })),
    )
  const watch = rig.db.watch('k')
  await watch.started
  await watch.close()
  t.same(await shares(rig), [2, 2])
})

t.test('a server stays in use when the client stops renewing its last lease there', async t => {
  const rig = await start(t, { clock: new ManualClock() })
  const seen = { renewal: false, end: false }
  for (const server of rig.servers) {
    server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 60 }))
    server.duplex('etcdserverpb.Lease/LeaseKeepAlive', stream =>
      stream.on('data', () => (seen.renewal = true)).on('cancelled', () => (seen.end = true)),
    )
  }
  const lease = await rig.db.lease(60)
  await until(() => seen.renewal, 'the first renewal')
  lease.release()
  await until(() => seen.end, 'the stream is canceled')
  t.same(await shares(rig), [2, 2])
})

const auth = { username: 'ann', password: 'hers' }

/** From now on, the servers answer `name` only with the token `fresh`. */
function expireToken({ servers }: Rig, name: typeof RANGE | 'etcdserverpb.Maintenance/Status'): void {
  const refusal = { code: status.UNAUTHENTICATED, details: 'etcdserver: invalid auth token' }
  for (const server of servers)
    server.unary(name, (_, metadata) => (metadata.get('token')[0] === 'fresh' ? {} : refusal))
}

t.test('a server that cannot issue a token is left out', async t => {
  const rig = await start(t, { auth, clock: new HastyClock() })
  expireToken(rig, RANGE)
  let cutOff: FakeServer | null = null
  for (const server of rig.servers)
    server.unary('etcdserverpb.Auth/Authenticate', () =>
      (cutOff ??= server) === server
        ? { code: status.UNAVAILABLE, details: 'etcdserver: no leader' }
        : { token: 'fresh' },
    )
  await t.resolves(rig.db.get('k'))
})

t.test('a call to a named server renews an expired token, once', async t => {
  const rig = await start(t, { auth })
  const { endpoint } = rig.servers[0]!
  expireToken(rig, 'etcdserverpb.Maintenance/Status')
  await t.rejects(rig.db.status(endpoint), { message: /invalid auth token/ })
  t.equal(rig.servers[0]!.count('etcdserverpb.Maintenance/Status'), 2)
  for (const server of rig.servers) server.unary('etcdserverpb.Auth/Authenticate', () => ({ token: 'fresh' }))
  await t.resolves(rig.db.status(endpoint))
})

t.test('all calls that reach a learner before it is known as one go on to a voter', async t => {
  const clock = new ManualClock()
  const { servers, db } = await start(t, { clock })
  const [voter, learner] = servers as [FakeServer, FakeServer]
  const refusal = { code: status.FAILED_PRECONDITION, details: 'etcdserver: rpc not supported for learner' }
  learner.unary(RANGE, () => refusal)
  await t.resolves(Promise.all(Array.from({ length: 6 }, () => db.get('k'))))
  // It may have been promoted by now, so it is tried again.
  clock.advance(60_000)
  await t.resolves(Promise.all(Array.from({ length: 6 }, () => db.get('k'))))
  voter.unary(RANGE, () => refusal)
  await t.rejects(db.get('k'), { code: 'ERR_KV_LEARNER' }, 'there are only learners')
})

t.test('so do new watches', async t => {
  const { servers, db } = await start(t, { retry: { initialMs: 1 } })
  const [voter, learner] = servers as [FakeServer, FakeServer]
  const refusal = { code: status.FAILED_PRECONDITION, details: 'etcdserver: rpc not supported for learner' }
  voter.duplex('etcdserverpb.Watch/Watch', stream => stream.on('data', () => stream.write({ created: true })))
  learner.duplex('etcdserverpb.Watch/Watch', stream => stream.emit('error', refusal))
  await t.resolves(Promise.all(Array.from({ length: 6 }, () => db.watch('k').started)))
})
