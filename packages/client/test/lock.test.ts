import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type KvorumClient, type Lock } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { FakeServer, until, type FakeStream } from './fakeServer.js'

const WATCH = 'etcdserverpb.Watch/Watch'
const TXN = 'etcdserverpb.KV/Txn'

/** The keys of one queue, each with its lease, and who watches them: as much of a store as the recipe needs. */
class QueueServer {
  readonly server: FakeServer
  readonly keys = new Map<
    string,
    { readonly created: number; readonly lease: bigint; readonly value: string }
  >()
  /** Answers to joining that get lost, after it was done. */
  lostAnswers = 0
  /** Revocations that get lost before they are applied. */
  lostRevocations = 0
  #revision = 1
  #lease = 10n
  readonly #watches = new Set<{ readonly key: string; readonly stream: FakeStream<typeof WATCH> }>()

  constructor(server: FakeServer) {
    this.server = server
    server.unary('etcdserverpb.Lease/LeaseGrant', () => ({ ID: ++this.#lease, TTL: 10 }))
    server.unary('etcdserverpb.Lease/LeaseRevoke', ({ ID }) => this.#revoke(ID))
    server.unary(TXN, request => this.#join(request))
    server.unary('etcdserverpb.KV/Range', request => ({ header: this.#header(), kvs: this.#range(request) }))
    server.duplex('etcdserverpb.Lease/LeaseKeepAlive', stream =>
      stream.on('data', ({ ID }: pb.LeaseKeepAliveRequest) => stream.write({ ID, TTL: 10 })),
    )
    server.duplex(WATCH, stream =>
      stream.on('data', ({ create_request: create }: pb.WatchRequest) => {
        this.#watches.add({ key: String(create!.key), stream })
        stream.write({ header: this.#header(), created: true })
      }),
    )
  }

  get waiting(): number {
    return this.#watches.size
  }

  #header = () => ({ cluster_id: 1n, member_id: 1n, revision: this.#revision, raft_term: 1 })

  #join({ success: [first] }: pb.TxnRequest) {
    const { key, value, lease } = first!.request_put!
    const found = this.#range({ key, range_end: Buffer.of(), max_create_revision: 0, limit: 0 })
    if (found.length > 0) return { header: this.#header(), responses: [{ response_range: { kvs: found } }] }
    this.keys.set(String(key), { created: ++this.#revision, lease, value: String(value) })
    if (this.lostAnswers-- > 0) return { code: status.UNAVAILABLE, details: 'etcdserver: request timed out' }
    return { header: this.#header(), succeeded: true, responses: [{ response_put: {} }] }
  }

  #range({
    key,
    range_end,
    max_create_revision: most,
    limit,
  }: Pick<pb.RangeRequest, 'key' | 'range_end' | 'max_create_revision' | 'limit'>) {
    return [...this.keys]
      .filter(([name]) => (range_end.length === 0 ? name === String(key) : name.startsWith(String(key))))
      .filter(([, { created }]) => most === 0 || created <= most)
      .sort(([, a], [, b]) => b.created - a.created)
      .slice(0, limit === 0 ? Infinity : limit)
      .map(([name, { created, lease }]) => ({
        key: Buffer.from(name),
        lease,
        create_revision: created,
        mod_revision: created,
      }))
  }

  #revoke(lease: bigint) {
    if (this.lostRevocations-- > 0)
      return { code: status.UNAVAILABLE, details: 'etcdserver: request timed out' }
    for (const [name] of [...this.keys].filter(([, each]) => each.lease === lease)) {
      this.keys.delete(name)
      this.#revision++
      const kv = { key: Buffer.from(name), mod_revision: this.#revision }
      for (const watch of this.#watches) {
        if (watch.key !== name) continue
        watch.stream.write({ header: this.#header(), events: [{ type: 1, kv }] })
        this.#watches.delete(watch)
      }
    }
    return { header: this.#header() }
  }
}

async function start(t: Test): Promise<{ readonly queue: QueueServer; readonly db: KvorumClient }> {
  const queue = new QueueServer(await FakeServer.start(t))
  const db = await connect({ endpoints: queue.server.endpoint })
  t.teardown(() => db.close())
  return { queue, db }
}

t.test('a lock goes from one to the next, in the order of their coming', async t => {
  const { queue, db } = await start(t)
  const first = await db.lock('l', { value: 'me' })
  t.match([...queue.keys], [[Buffer.from(first.key).toString(), { value: 'me' }]])
  t.match(Buffer.from(first.key).toString(), /^l\/[0-9a-f]+$/, "etcd's keys")
  const holders: string[] = []
  const wait = async (name: string): Promise<Lock> => {
    const lock = await db.lock('l')
    holders.push(name)
    return lock
  }
  const second = wait('second')
  await until(() => queue.waiting === 1, 'the second waits')
  const third = wait('third')
  await until(() => queue.waiting === 2, 'the third waits for the second')
  t.same(holders, [])
  await first.release()
  const held = await second
  t.same(holders, ['second'])
  t.ok(held.revision > first.revision)
  await held.release()
  await (await third).release()
  t.same(holders, ['second', 'third'])
  t.equal(queue.keys.size, 0)
})

t.test('a lost answer costs nobody his place, and who gives up leaves the queue', async t => {
  const { queue, db } = await start(t)
  queue.lostAnswers = 1
  const first = await db.lock('l')
  t.equal(queue.server.count(TXN), 2)
  t.equal(queue.keys.size, 1)
  const enough = new AbortController()
  const second = db.lock('l', { signal: enough.signal })
  await until(() => queue.waiting === 1, 'the second waits')
  enough.abort(new Error('enough'))
  await t.rejects(second, { message: 'enough' })
  t.equal(queue.keys.size, 1)
  t.equal(first.signal.aborted, false)
  await t.rejects(db.lock('l', { tll: 5 } as never), { code: 'ERR_KV_INVALID_ARGUMENT' })
})

t.test('a waiter that gives up leaves the queue even if its first revocation is lost', async t => {
  const { queue, db } = await start(t)
  await db.lock('l')
  const enough = new AbortController()
  const second = db.lock('l', { signal: enough.signal })
  await until(() => queue.waiting === 1, 'the second waits')
  queue.lostRevocations = 1
  enough.abort(new Error('enough'))
  await t.rejects(second, { message: 'enough' })
  await until(() => queue.keys.size === 1, 'its key is gone')
  t.equal(queue.server.count('etcdserverpb.Lease/LeaseRevoke'), 2)
})

t.test('a key that nobody waits with is named, and not waited for', async t => {
  const { queue, db } = await start(t)
  queue.keys.set('reports/today', { created: 1, lease: 0n, value: 'done' })
  await t.rejects(db.lock('reports'), {
    code: 'ERR_KV_INVALID_ARGUMENT',
    message: /reports\/today is in the way/,
  })
  t.equal(queue.keys.size, 1, 'and the own place is gone')
})

t.test('a waiter whose key was deleted does not get the lock', async t => {
  const { queue, db } = await start(t)
  const first = await db.lock('l')
  const second = t.rejects(db.lock('l'), { code: 'ERR_KV_LEASE_LOST', message: /l\/c was deleted/ })
  await until(() => queue.waiting === 1, 'the second waits')
  queue.keys.delete('l/c')
  await first.release()
  await second
})
