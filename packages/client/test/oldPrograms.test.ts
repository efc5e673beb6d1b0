import t, { type Test } from 'tap'
import { connect, type CallOptions, type KvorumClient } from '@kvorum/client'
import { FakeServer } from './fakeServer.js'

/** Arguments that the first release of the client accepted. */

async function start(t: Test, options: object = {}): Promise<KvorumClient> {
  const server = await FakeServer.start(t)
  const header = { revision: 7 }
  server.unary('kvorum.v1.Sessions/Open', () => ({ session: 2n ** 63n + 9n, lease: 5n, ttl: 60 }))
  server.unary('etcdserverpb.KV/Put', () => ({ header }))
  server.duplex('etcdserverpb.Watch/Watch', stream => stream.write({ header, created: true }))
  server.duplex('etcdserverpb.Maintenance/Snapshot', stream => stream.write({ blob: Buffer.of(1) }))
  const db = await connect({ endpoints: server.endpoint, ...options })
  t.teardown(() => db.close())
  return db
}

t.test('a signal that is null means no signal, as it does for fetch', async t => {
  const options: object = { signal: null }
  const db = await start(t, options)
  t.equal((await db.put('k', 'v', options)).revision, 7)
  t.equal(await db.get('k', options), null)
  t.equal(await db.watch('k', options).started, 7)
})

t.test('the options of calls can also be passed to a watch and a snapshot', async t => {
  const { signal } = new AbortController()
  const options: CallOptions = { signal, timeoutMs: 5_000, retry: { attemptsMax: 2 } }
  const db = await start(t)
  t.equal(await db.watch('k', options).started, 7)
  t.match(await db.snapshot(options).next(), { done: false })
})
