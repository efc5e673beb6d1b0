import { status } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { connect, type ConnectOptions, type KvorumClient } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { FakeServer, until, type FakeStream } from './fakeServer.js'

const WATCH = 'etcdserverpb.Watch/Watch'
/** The watches that get a stream each. */
const SINGLE = 16
const header = { cluster_id: 1n, member_id: 2n, revision: 7, raft_term: 3 }

interface Heard {
  readonly stream: FakeStream<typeof WATCH>
  /** `+key` for a new watch, `-id` for a cancelled one. */
  readonly requests: string[]
}

interface Crowded {
  readonly db: KvorumClient
  /** The streams after the single ones. */
  readonly heard: readonly Heard[]
  /** Whether the server creates their watches, or leaves that to the test. */
  readonly answers: { byItself: boolean }
  /** Starts a watch, and waits until it has started. */
  readonly watch: (key: string) => Promise<unknown>
}

/** A client whose next watches share a stream. */
async function crowded(t: Test, options: Partial<ConnectOptions> = {}): Promise<Crowded> {
  const server = await FakeServer.start(t)
  server.unary('etcdserverpb.Auth/Authenticate', () => ({ token: `token ${server.calls.length}` }))
  server.duplex(WATCH, stream => stream.once('data', () => stream.write({ header, created: true })))
  const db = await connect({ endpoints: server.endpoint, ...options })
  t.teardown(() => db.close())
  await Promise.all(Array.from({ length: SINGLE }, () => db.watch('single').started))
  const heard: Heard[] = []
  const answers = { byItself: true }
  server.duplex(WATCH, stream => {
    const requests: string[] = []
    heard.push({ stream, requests })
    stream.on('data', ({ create_request: create, cancel_request: cancel }: pb.WatchRequest) => {
      requests.push(create === null ? `-${cancel?.watch_id}` : `+${Buffer.from(create.key).toString()}`)
      if (create !== null && answers.byItself)
        stream.write({ header, created: true, watch_id: BigInt(requests.length) })
    })
  })
  return { db, heard, answers, watch: key => db.watch(key).started }
}

const requestsIn = (heard: readonly Heard[]): string[] => heard.map(({ requests }) => requests.join(' '))

t.test('watches are created one at a time, also past a refusal and closed watches', async t => {
  const { db, heard, answers } = await crowded(t)
  answers.byItself = false
  const [denied, unsent] = [db.watch('denied'), db.watch('unsent')]
  const asked = (count: number): Promise<void> =>
    until(() => heard[0]?.requests.length === count, 'a request')
  await asked(1)
  await unsent.close()
  const [closed, kept] = [db.watch('closed'), db.watch('kept')]
  await db.get('k')
  t.same(requestsIn(heard), ['+denied'])
  const { stream } = heard[0]!
  const cancel_reason = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'
  stream.write({ header, created: true, canceled: true, watch_id: -1n, cancel_reason })
  await t.rejects(denied.started, { code: 'ERR_KV_PERMISSION_DENIED' })
  await asked(2)
  await closed.close()
  stream.write({ header, created: true, watch_id: 0n })
  await asked(4)
  t.same(requestsIn(heard), ['+denied +closed +kept -0'])
  stream.write({ header, created: true, watch_id: 1n })
  for (const watch_id of [0n, 1n])
    stream.write({ header, watch_id, events: [{ kv: { key: Buffer.from(`${watch_id}`), mod_revision: 8 } }] })
  t.equal((await kept[Symbol.asyncIterator]().next()).value?.entry.name, '1')
  await kept.close()
  await until(() => stream.cancelled, 'the stream ends with its last watch')
})

t.test('a stream whose token is refused keeps its watches, and gets no new ones', async t => {
  const { db, heard, answers, watch } = await crowded(t, { auth: { username: 'ann', password: 'secret' } })
  await watch('old')
  answers.byItself = false
  const second = db.watch('new')
  await until(() => heard[0]!.requests.length === 2, 'its request')
  answers.byItself = true
  const { stream } = heard[0]!
  const cancel_reason = 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token'
  stream.write({ header, created: true, canceled: true, watch_id: -1n, cancel_reason })
  await second.started
  await watch('newest')
  t.same(requestsIn(heard), ['+old +new', '+new +newest'])
  t.notOk(stream.cancelled)
})

for (const [code, streams, what] of [
  [status.UNAVAILABLE, 1, 'the watches of a lost stream share a new one'],
  [status.OK, 1, 'so do those of a stream that the server ends'],
  [status.RESOURCE_EXHAUSTED, 2, 'watches that are too many for one stream get a stream each'],
] as const)
  t.test(what, async t => {
    const { heard, watch } = await crowded(t)
    await watch('a')
    await watch('b')
    if (code === status.OK) heard[0]!.stream.end()
    else heard[0]!.stream.emit('error', { code, details: 'no' })
    await until(() => heard.flatMap(({ requests }) => requests).length === 4, 'both are back')
    t.equal(heard.length, 1 + streams)
  })

t.test('a burst of watches is spread over a limited number of streams', async t => {
  const { db, heard } = await crowded(t)
  for (let at = 0; at < 300; at++) db.watch(`k${at}`)
  await until(() => heard.flatMap(({ requests }) => requests).length === 300, 'all are there')
  t.equal(heard.length, 16)
  await db.close()
  await until(() => heard.every(({ stream }) => stream.cancelled), 'closing the client ends them')
})

t.test('a stream that has sent as much as a proxy allows gets no new watches', async t => {
  const { heard, watch } = await crowded(t)
  for (const letter of 'abcde') await watch(letter.repeat(200_000))
  t.same(
    heard.map(({ requests }) => requests.length),
    [4, 1],
  )
})

t.test('without pipelining, each watch has a stream of its own', async t => {
  const { heard, watch } = await crowded(t, { pipelining: false })
  await watch('a')
  await watch('b')
  t.same(requestsIn(heard), ['+a', '+b'])
})
