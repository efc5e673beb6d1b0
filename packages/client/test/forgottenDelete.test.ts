import t, { type Test } from 'tap'
import { connect, type KvorumClient } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { FakeServer, until } from './fakeServer.js'

/** Like etcd 3.4: a watch may start at the compacted revision, but is not told of a delete at that revision. */
class OldEtcd {
  /** The revisions at which watches were asked to start. */
  readonly starts: number[] = []
  #revision = 5
  #compacted = 0

  constructor(server: FakeServer, afterRead: (etcd: OldEtcd) => void) {
    server.unary('etcdserverpb.KV/Range', ({ count_only }) => {
      const kvs = this.#compacted === 0 ? [{ key: Buffer.from('b/1'), mod_revision: 5 }] : []
      const answer = { header: { revision: this.#revision }, count: kvs.length, kvs: count_only ? [] : kvs }
      afterRead(this)
      return answer
    })
    server.duplex('etcdserverpb.Watch/Watch', stream =>
      stream.on('data', ({ create_request: create }: pb.WatchRequest) => {
        const header = { revision: this.#revision }
        this.starts.push(create!.start_revision)
        stream.write({ header, created: true })
        if (create!.start_revision < this.#compacted)
          stream.write({ header, canceled: true, compact_revision: this.#compacted })
      }),
    )
  }

  deleteAndCompact(): void {
    this.#compacted = this.#revision = 6
  }
}

async function start(
  t: Test,
  afterRead: (etcd: OldEtcd) => void = () => undefined,
): Promise<{ readonly server: FakeServer; readonly etcd: OldEtcd; readonly db: KvorumClient }> {
  const server = await FakeServer.start(t)
  const etcd = new OldEtcd(server, afterRead)
  const db = await connect({ endpoints: server.endpoint, retry: { initialMs: 1 } })
  t.teardown(() => db.close())
  return { server, etcd, db }
}

/** Fails if `work` hangs. */
async function finished<Value>(work: Promise<Value>): Promise<Value> {
  let isOver = false
  void Promise.allSettled([work]).then(() => (isOver = true))
  await until(() => isOver, 'the delete is noticed')
  return work
}

t.test('a waiter notices a delete that is compacted between its read and its watch', async t => {
  const { db } = await start(t, etcd => etcd.deleteAndCompact())
  await t.resolves(finished(db.barrier('b').passed()))
})

t.test('a waiter notices a delete that is compacted while it is disconnected', async t => {
  const { db, etcd, server } = await start(t)
  const passed = db.barrier('b').passed()
  await until(() => etcd.starts.length > 0, 'it waits')
  etcd.deleteAndCompact()
  server.cut()
  await t.resolves(finished(passed))
  t.equal(
    etcd.starts[0],
    6,
    'a watch that has missed nothing does not start in the past, which is slow on etcd',
  )
})

t.test('a view notices such a delete', async t => {
  const { db, etcd } = await start(t)
  const view = db.view({ prefix: 'b/' })
  t.equal((await view.next()).value?.length, 1)
  etcd.deleteAndCompact()
  t.same((await finished(view.next())).value, [])
})

t.test('a plain watch can still start at the compacted revision', async t => {
  const { db, etcd } = await start(t)
  etcd.deleteAndCompact()
  t.equal(await db.watch('b/1', { from: 6 }).started, 5)
  t.same(etcd.starts, [6])
})
