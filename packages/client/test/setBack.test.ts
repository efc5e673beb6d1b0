import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type KvorumClient } from '@kvorum/client'
import type { Init, pb } from '@kvorum/protocol'
import { FakeServer, until, type FakeStream } from './fakeServer.js'

const RANGE = 'etcdserverpb.KV/Range'
const WATCH = 'etcdserverpb.Watch/Watch'

const row = (key: string, value: string, revision: number): Init<pb.KeyValue> => ({
  key: Buffer.from(key),
  value: Buffer.from(value),
  create_revision: revision,
  mod_revision: revision,
})

/** A cluster at revision 10. Every read finds all `rows`. */
class Cluster {
  revision = 10
  /** How many revisions the member that serves watches is behind. */
  lag = 0
  rows = [row('k/1', 'new', 9)]
  readonly watches: FakeStream<typeof WATCH>[] = []
  readonly server: FakeServer

  constructor(server: FakeServer) {
    this.server = server
    server.unary(RANGE, () => ({ header: { revision: this.revision }, kvs: this.rows }))
    server.duplex(WATCH, stream =>
      stream.on('data', () => {
        this.watches.push(stream)
        stream.write({ header: { revision: this.revision - this.lag }, created: true })
      }),
    )
  }

  restore(revision: number, rows: Init<pb.KeyValue>[]): void {
    this.revision = revision
    this.rows = rows
    this.server.cut()
  }

  tell(kv: Init<pb.KeyValue>): void {
    this.revision = kv.mod_revision!
    this.watches.at(-1)!.write({ header: { revision: this.revision }, events: [{ kv }] })
  }

  watched(count: number): Promise<void> {
    return until(() => this.watches.length >= count, `watch ${count}`)
  }
}

async function start(t: Test): Promise<{ readonly cluster: Cluster; readonly db: KvorumClient }> {
  const server = await FakeServer.start(t)
  const cluster = new Cluster(server)
  const db = await connect({ endpoints: server.endpoint, retry: { initialMs: 1 } })
  t.teardown(() => db.close())
  return { cluster, db }
}

/** Fails if `work` hangs. */
async function finished<Value>(work: Promise<Value>): Promise<Value> {
  let isOver = false
  void Promise.allSettled([work]).then(() => (isOver = true))
  await until(() => isOver, 'the program is told', 5_000)
  return work
}

t.test('a watch fails when the cluster has gone back to an earlier revision', async t => {
  const { cluster, db } = await start(t)
  const watch = db.watch('k/1')
  await watch.started
  cluster.restore(4, [])
  await t.rejects(finished(watch.batches().next()), {
    code: 'ERR_KV_COMPACTED',
    compactRevision: 4,
    message: /back from revision 10 to 4/,
  })
})

for (const read of ['answered', 'refused'] as const)
  t.test(`a watch goes on with a member that is behind, if a read is ${read}`, async t => {
    const { cluster, db } = await start(t)
    const watch = db.watch('k/1')
    await watch.started
    if (read === 'refused')
      cluster.server.unary(RANGE, () => ({ code: status.PERMISSION_DENIED, details: 'no' }))
    cluster.lag = 6
    cluster.server.cut()
    await cluster.watched(2)
    cluster.tell(row('k/1', 'next', 11))
    t.match(await finished(watch.batches().next()), { value: { revision: 11 } })
  })

t.test('a watch from a future revision keeps waiting for it', async t => {
  const { cluster, db } = await start(t)
  const watch = db.watch('k/1', { from: 50 })
  await watch.started
  cluster.server.cut()
  await cluster.watched(2)
  cluster.tell(row('k/1', 'next', 50))
  t.match(await finished(watch.batches().next()), { value: { revision: 50 } })
  t.equal(cluster.server.count(RANGE), 0)
})

t.test('a view starts over when the cluster goes back between its read and its watch', async t => {
  const { cluster, db } = await start(t)
  const view = db.view({ prefix: 'k/' })
  t.equal((await view.next()).value?.[0]?.text(), 'new')
  cluster.restore(4, [row('k/1', 'old', 3)])
  t.equal((await finished(view.next())).value?.[0]?.text(), 'old')
})

t.test('a change stream lists the keys again, and saves the lower positions', async t => {
  const { cluster, db } = await start(t)
  const { server } = cluster
  const saved: string[] = []
  server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: 7n, TTL: 600 }))
  server.unary(RANGE, ({ key }) => {
    const found = { 'k/': cluster.rows, 's/consumer/': [row('s/consumer/7', '', 2)] }[String(key)]
    return { header: { revision: cluster.revision }, kvs: found ?? [] }
  })
  server.unary('etcdserverpb.KV/Txn', ({ success: [operation] }) => {
    const { key, value } = (operation!.request_txn?.success[0] ?? operation!).request_put!
    if (String(key) === 's/position') saved.push(String(value))
    return { header: { revision: 2 }, succeeded: true, responses: [{ response_txn: { succeeded: true } }] }
  })
  const batches = db.changeStream('s', { prefix: 'k/' })[Symbol.asyncIterator]()
  await (await batches.next()).value!.done()
  const changed = batches.next()
  await cluster.watched(1)
  cluster.tell(row('k/1', 'lost', 11))
  const lost = (await changed).value!
  cluster.restore(4, [row('k/1', 'old', 3)])
  const listing = (await finished(batches.next())).value!
  t.match(listing, { kind: 'lastKeys', revision: 4 })
  await listing.done()
  await lost.done()
  t.strictSame(saved, ['10', '4'])
  await batches.return()
})

t.test('a new leader is reported even if its revision is that of the one before', async t => {
  const { cluster, db } = await start(t)
  cluster.rows = [row('e/1', 'ann', 2)]
  const leaders = db.leaders('e')
  t.equal((await leaders.next()).value?.text(), 'ann')
  cluster.restore(2, [row('e/2', 'bob', 2)])
  t.equal((await finished(leaders.next())).value?.text(), 'bob')
})
