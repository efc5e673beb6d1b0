import { Metadata } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type KvorumClient, type Watcher } from '@kvorum/client'
import { PROGRESS_HEADER, type pb } from '@kvorum/protocol'
import { FakeServer, until } from './fakeServer.js'
import { ManualClock } from './manualClock.js'

const INTERVAL_MS = 20_000
/** Sixteen get a stream each, and the other two share one. */
const WATCHES = 18
const STREAMS = 17
const headerAt = (revision: number) => ({ cluster_id: 1n, member_id: 2n, revision, raft_term: 3 })

interface Watched {
  readonly db: KvorumClient
  readonly clock: ManualClock
  readonly watches: readonly Watcher[]
  readonly seen: { progressRequests: number }
}

/** The server is at revision 7 when the watches start, and one further with each round of progress requests. */
async function watched(t: Test, invites: boolean): Promise<Watched> {
  const server = await FakeServer.start(t)
  const seen = { progressRequests: 0 }
  server.duplex('etcdserverpb.Watch/Watch', stream => {
    if (invites) stream.sendMetadata(Metadata.fromHttp2Headers({ [PROGRESS_HEADER]: 'true' }))
    let [id, revision] = [0n, 7]
    stream.on('data', (request: pb.WatchRequest) => {
      if (request.create_request !== null)
        stream.write({ header: headerAt(7), created: true, watch_id: id++ })
      if (request.progress_request === null) return
      seen.progressRequests++
      stream.write({ header: headerAt(++revision), watch_id: -1n })
    })
  })
  const clock = new ManualClock()
  const db = await connect({ endpoints: server.endpoint, clock })
  t.teardown(() => db.close())
  const watches = Array.from({ length: WATCHES }, () => db.watch('quiet', { progress: true }))
  await Promise.all(watches.map(({ started }) => started))
  return { db, clock, watches, seen }
}

t.test('one progress request per stream advances all its watches', async t => {
  const { db, clock, watches, seen } = await watched(t, true)
  const all = watches.map(watch => watch.batches())
  for (const round of [1, 2]) {
    clock.advance(INTERVAL_MS)
    const batches = await Promise.all(all.map(async each => (await each.next()).value))
    t.same(batches, Array(WATCHES).fill({ revision: 7 + round, events: [] }))
    t.equal(seen.progressRequests, round * STREAMS)
  }
  await db.close()
  await until(() => clock.pending === 0, 'no timer is left')
})

t.test('a server that does not invite progress requests gets none', async t => {
  const { db, clock, seen } = await watched(t, false)
  clock.advance(INTERVAL_MS)
  await db.watch('later').started
  t.equal(seen.progressRequests, 0)
})
