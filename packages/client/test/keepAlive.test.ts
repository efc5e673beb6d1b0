import { once } from 'node:events'
import t from 'tap'
import { connect, KvorumClient } from '@kvorum/client'
import { codec, type InProcessCalls } from '@kvorum/protocol'
import { FakeServer, until, type FakeStream } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const KEEP_ALIVE = 'etcdserverpb.Lease/LeaseKeepAlive'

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
