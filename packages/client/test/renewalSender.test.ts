import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type ConnectOptions, type Lease } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const RENEW = 'kvorum.v1.Pipe/Renew'
const LEASES = 50

interface Holder {
  readonly server: FakeServer
  readonly leases: readonly Lease[]
  /** How often each way was used. */
  readonly renewals: { inStream: number; inCalls: number }
  /** The server says that these have expired. */
  readonly expired: Set<bigint>
  /** Makes all leases due at once, and waits until the server has renewed them. */
  readonly renewAll: () => Promise<void>
}

async function holder(t: Test, options: Partial<ConnectOptions> = {}): Promise<Holder> {
  const server = await FakeServer.start(t)
  const renewals = { inStream: 0, inCalls: 0 }
  const expired = new Set<bigint>()
  const answer = ({ ID }: pb.LeaseKeepAliveRequest) => ({ ID, TTL: expired.has(ID) ? 0 : 9 })
  server.unary('etcdserverpb.Lease/LeaseGrant', ({ ID }) => ({ ID, TTL: 9 }))
  server.unary(RENEW, ({ leases }) => ((renewals.inCalls += leases.length), { leases: leases.map(answer) }))
  const sending = { messages: 0 }
  server.duplex('etcdserverpb.Lease/LeaseKeepAlive', stream =>
    stream.on('data', (request: pb.LeaseKeepAliveRequest) => {
      renewals.inStream++
      sending.messages++
      stream.write(answer(request), () => sending.messages--)
    }),
  )
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, clock, ...options })
  t.teardown(() => db.close())
  const leases: Lease[] = []
  while (leases.length < LEASES) leases.push(await db.lease(9, { id: BigInt(leases.length + 1) }))
  const caughtUp = async (): Promise<void> => {
    await until(() => sending.messages === 0, 'all responses are sent')
    // Its response comes behind them.
    await db.leaseTimes(1n)
  }
  const renewAll = async (): Promise<void> => {
    Object.assign(renewals, { inStream: 0, inCalls: 0 })
    clock.advance(3_000)
    await until(() => renewals.inStream + renewals.inCalls === LEASES, 'all are renewed')
    await caughtUp()
  }
  return { server, leases, renewals, expired, renewAll }
}

const lost = ({ leases }: Holder): bigint[] =>
  leases.filter(({ signal }) => signal.aborted).map(({ id }) => id)

t.test('renewals that pile up go in one call, which counts as the stream would', async t => {
  const held = await holder(t)
  for (let round = 0; round < 4; round++) await held.renewAll()
  t.same(held.renewals, { inStream: 1, inCalls: LEASES - 1 })
  t.equal(held.server.count(RENEW), 4)
  t.same(lost(held), [], 'after more than their TTL')
  held.expired.add(20n)
  await held.renewAll()
  t.same(lost(held), [20n])
})

for (const [code, calls, what] of [
  [status.UNIMPLEMENTED, 1, 'a server without that call is asked once'],
  [status.RESOURCE_EXHAUSTED, 4, 'a server that refuses that call is asked again next time'],
] as const)
  t.test(`${what}, and gets the renewals in the stream`, async t => {
    const held = await holder(t)
    held.server.unary(RENEW, () => ({ code, details: 'no' }))
    for (let round = 0; round < 4; round++) await held.renewAll()
    t.equal(held.server.count(RENEW), calls)
    t.same(lost(held), [])
  })

t.test('without pipelining, all renewals go in the stream', async t => {
  const held = await holder(t, { pipelining: false })
  await held.renewAll()
  t.equal(held.server.count(RENEW), 0)
})
