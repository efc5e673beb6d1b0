import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import { setImmediate as nextRound } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { codec, pb, type Init } from '@kvorum/protocol'
import t, { type Test } from 'tap'
import { connect, KvorumError, type ConnectOptions, type KvorumClient } from '@kvorum/client'
import { Way } from '#src/pipe/way.js'
import { FakeServer, until, type FakeStream } from './fakeServer.js'

const PIPE = 'kvorum.v1.Pipe/Open'
const PUT = 'etcdserverpb.KV/Put'
const RANGE = 'etcdserverpb.KV/Range'
const header = { cluster_id: 1n, member_id: 2n, revision: 7, raft_term: 3 }
const putResponse = codec('etcdserverpb.PutResponse').encode({ header })
const rangeResponse = (value: string): Uint8Array =>
  codec('etcdserverpb.RangeResponse').encode({
    header,
    kvs: [{ key: Buffer.from('k'), value: Buffer.from(value) }],
    count: 1,
  })

async function clientOf(
  t: Test,
  servers: readonly FakeServer[],
  options: Partial<ConnectOptions> = {},
): Promise<KvorumClient> {
  const db = await connect({
    endpoints: servers.map(({ endpoint }) => endpoint),
    exactlyOnce: false,
    ...options,
  })
  t.teardown(() => db.close())
  return db
}

async function failure(promise: Promise<unknown>): Promise<KvorumError> {
  const error = await promise.then(
    () => null,
    (caught: unknown) => caught,
  )
  if (!(error instanceof KvorumError)) throw new Error(`rejected with ${String(error)}`)
  return error
}

/** What came on a server's streams; answers are a test's to give. */
interface Heard {
  readonly streams: FakeStream<typeof PIPE>[]
  readonly calls: pb.PipedCall[]
  readonly canceled: number[]
  /** How many messages. */
  messages: number
  ended: number
  answer(answer: Init<pb.PipedAnswer>): void
}

function takePipes(server: FakeServer, callsMax = 100, methodMax = 0, readsSessionFields = false): Heard {
  const heard: Heard = {
    streams: [],
    calls: [],
    canceled: [],
    messages: 0,
    ended: 0,
    answer: answer => void heard.streams.at(-1)!.write({ answers: [answer] }),
  }
  server.duplex(PIPE, stream => {
    heard.streams.push(stream)
    stream.write({ calls_max: callsMax, method_max: methodMax, reads_session_fields: readsSessionFields })
    stream.on('data', ({ calls, canceled }: pb.PipeRequest) => {
      heard.messages++
      heard.calls.push(...calls)
      heard.canceled.push(...canceled)
    })
    stream.on('end', () => {
      heard.ended++
      stream.end()
    })
  })
  return heard
}

/** Several calls at a time, until the client has its stream and uses it for another one. */
async function warmed(db: KvorumClient, server: FakeServer, heard: Heard): Promise<void> {
  server.unary(RANGE, () => ({ header }))
  const before = heard.calls.length
  while (heard.calls.length === before) {
    const all = Promise.all([1, 2].map(() => db.get('warm')))
    const answered = { yet: false }
    void all.then(() => (answered.yet = true))
    let next = before
    await until(() => {
      for (; next < heard.calls.length; next++)
        heard.answer({ number: heard.calls[next]!.number, response: rangeResponse('') })
      return answered.yet
    }, 'the answers')
  }
}

/** Keeps the stream from being ended for want of calls, however long a test takes. */
async function busy(db: KvorumClient, heard: Heard): Promise<void> {
  db.get('never answered').catch(() => undefined)
  await until(() => heard.calls.length === 1, 'it is there')
  heard.calls.length = 0
}

async function piped(
  t: Test,
  options: Partial<ConnectOptions> = {},
  callsMax?: number,
): Promise<{ server: FakeServer; heard: Heard; db: KvorumClient }> {
  const server = await FakeServer.start(t)
  const heard = takePipes(server, callsMax)
  const db = await clientOf(t, [server], options)
  await warmed(db, server, heard)
  heard.calls.length = 0
  heard.messages = 0
  server.calls.length = 0
  return { server, heard, db }
}

for (const readsFields of [true, false])
  t.test(
    `a write names its session ${readsFields ? 'in fields' : 'as metadata for an older server'}`,
    async t => {
      const id = 2n ** 63n + 9n
      const server = await FakeServer.start(t)
      const heard = takePipes(server, 100, 0, readsFields)
      server.unary('kvorum.v1.Sessions/Open', () => ({ session: id, lease: 5n, ttl: 60 }))
      server.unary(PUT, () => ({ header }))
      const db = await clientOf(t, [server], { exactlyOnce: true })
      await db.put('opens', 'the session')
      await warmed(db, server, heard)
      heard.calls.length = 0
      const puts = Promise.all([db.put('a', 'v'), db.put('b', 'v')])
      await until(() => heard.calls.length === 2, 'both are there')
      const tags = heard.calls.map(({ metadata, session, sequence, acknowledged_below: below }) => {
        t.same(
          metadata.map(({ name }) => name),
          readsFields ? [] : ['kvorum-session'],
        )
        t.equal(sequence !== 0, readsFields)
        return metadata[0]?.value ?? `${session}:${sequence}:${below}`
      })
      const first = Number(tags[0]!.split(':')[1])
      t.same(tags, [`${id}:${first}:${first}`, `${id}:${first + 1}:${first}`])
      for (const { number } of heard.calls) heard.answer({ number, response: putResponse })
      await puts
    },
  )

t.test('what is asked in one turn leaves in one message, and is answered in any order', async t => {
  const { heard, db, server } = await piped(t)
  const put = db.put('k', 'v')
  const get = db.get('k')
  await until(() => heard.calls.length === 2, 'both are there')
  t.equal(heard.messages, 1)
  t.equal(server.calls.length, 0, 'no call of its own')
  const [first, second] = heard.calls
  t.match(codec('etcdserverpb.PutRequest').decode(first!.request), { value: Buffer.from('v') })
  t.equal(second!.method, pb.PipedMethod.RANGE)
  const half = rangeResponse('whole')
  heard.answer({ number: second!.number, response: half.subarray(0, 9), more: true })
  heard.answer({ number: second!.number, response: half.subarray(9) })
  t.equal((await get)?.text(), 'whole', 'also of an answer in parts')
  heard.answer({ number: first!.number, response: putResponse })
  t.equal((await put).revision, 7)
})

t.test('refusals say what they say of a call by itself', async t => {
  const { heard, db } = await piped(t)
  const refused = async (answer: Init<pb.PipedAnswer>): Promise<KvorumError> => {
    const before = heard.calls.length
    const put = failure(db.put('k', 'v'))
    await until(() => heard.calls.length > before, 'it is there')
    heard.answer({ number: heard.calls.at(-1)!.number, ...answer })
    return put
  }
  const late = { code: 14, details: 'etcdserver: request timed out' }
  t.match(await refused({ ...late, outcome: 'applied' }), { outcome: 'applied', retryable: false })
  t.match(await refused(late), { outcome: 'unknown', code: 'ERR_KV_TIMEOUT', grpcStatus: 14 })
  t.match(await refused({ code: 3, details: 'etcdserver: key is not provided' }), {
    code: 'ERR_KV_EMPTY_KEY',
  })
  t.match(await refused({ response: Buffer.from('\xff\xff') }), {
    code: 'ERR_KV_INTERNAL',
    outcome: 'unknown',
  })
})

t.test('a lost stream: reads are repeated, of writes nothing is known', async t => {
  const { heard, db, server } = await piped(t)
  server.unary(RANGE, () => ({ header, kvs: [{ key: Buffer.from('k'), value: Buffer.from('again') }] }))
  const put = failure(db.put('k', 'v'))
  const get = db.get('k')
  await until(() => heard.calls.length === 2, 'both are there')
  // After a short back-off the retry opens a new stream. After a longer one it goes by itself.
  const methods: number[] = []
  server.duplex(PIPE, stream => {
    stream.write({ calls_max: 100 })
    stream.on('data', ({ calls }: pb.PipeRequest) => {
      methods.push(...calls.map(({ method }) => method))
      stream.write({ answers: calls.map(({ number }) => ({ number, response: rangeResponse('again') })) })
    })
    stream.on('end', () => stream.end())
  })
  server.cut()
  t.match(await put, { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown', retryable: false })
  t.equal((await get)?.text(), 'again')
  t.equal(server.count(PUT), 0)
  t.notOk(methods.includes(pb.PipedMethod.PUT))
})

t.test('a server that ends the stream, or breaks its rules, has lost its calls', async t => {
  const { heard, db, server } = await piped(t)
  for (const end of [
    () => heard.streams.at(-1)!.emit('error', { code: 3, details: 'malformed' }),
    () => heard.streams.at(-1)!.end(),
  ]) {
    const put = failure(db.put('k', 'v'))
    await until(() => heard.calls.length > 0, 'it is there')
    end()
    t.match(await put, { code: 'ERR_KV_UNAVAILABLE', outcome: 'unknown' })
    await warmed(db, server, heard)
    heard.calls.length = 0
  }
})

t.test('calls that are given up, or late', async t => {
  const { heard, db } = await piped(t)
  await busy(db, heard)
  const gone = new AbortController()
  const given = db.put('k', 'v', { signal: gone.signal })
  given.catch(() => undefined)
  await until(() => heard.calls.length === 1, 'it is there')
  gone.abort(new Error('enough'))
  await t.rejects(given, { message: 'enough' })
  await until(() => heard.canceled.length === 1, 'the server hears of it')
  t.equal(heard.canceled[0], heard.calls[0]!.number)
  const late = failure(db.put('k', 'v', { timeoutMs: 20 }))
  t.match(await late, { code: 'ERR_KV_DEADLINE_EXCEEDED', outcome: 'unknown', grpcStatus: 4 })
  await until(() => heard.canceled.length === 2, 'of this, too')
  t.ok(heard.calls[1]!.timeout_ms <= 20)
  heard.answer({ number: heard.calls[1]!.number, response: putResponse })

  const unsent = new AbortController()
  const never = db.put('k', 'never sent', { signal: unsent.signal })
  never.catch(() => undefined)
  const last = failure(db.put('k', 'v'))
  unsent.abort(new Error('at once'))
  await t.rejects(never, { message: 'at once' })
  await until(() => heard.calls.length > 2, 'the other one is there')
  t.notOk(heard.calls.some(({ request }) => Buffer.from(request).includes('never sent')))
  await db.close()
  t.match(await last, { code: 'ERR_KV_CLOSED', outcome: 'unknown' })
})

t.test('each call ends at its own deadline, in whatever order they were made', async t => {
  const { heard, db } = await piped(t)
  await busy(db, heard)
  const patient = db.put('k', 'v', { timeoutMs: 60_000 })
  const late = [60, 20].map(timeoutMs => failure(db.put('k', 'v', { timeoutMs })))
  for (const error of await Promise.all(late)) t.match(error, { code: 'ERR_KV_DEADLINE_EXCEEDED' })
  await until(() => heard.calls.length === 3, 'all went by the stream')
  heard.answer({ number: heard.calls[0]!.number, response: putResponse })
  await t.resolves(patient)
})

t.test('a header that is not printable ASCII is refused, as for a call by itself', async t => {
  let state = 'a=b'
  const context = { traceId: '1'.repeat(32), spanId: '1'.repeat(16), traceFlags: 1 }
  const span = {
    spanContext: () => ({ ...context, traceState: { serialize: () => state } }),
    setAttributes: () => undefined,
    setStatus: () => undefined,
    end: () => undefined,
  }
  const { heard, db } = await piped(t, { tracer: { startSpan: () => span } })
  await busy(db, heard)
  state = 'a=é'
  await t.rejects(db.put('k', 'v', { timeoutMs: 1_000 }), /illegal characters/)
  t.equal(heard.calls.length, 0)
})

t.test('what is too large, and more than the server takes, goes by itself', async t => {
  const { heard, db, server } = await piped(t, {}, 3)
  await busy(db, heard)
  server.unary(PUT, () => ({ header }))
  await db.put('k', 'v'.repeat(100_000))
  t.equal(server.count(PUT), 1)
  const waiting = [1, 2].map(() => db.put('k', 'v'))
  await until(() => heard.calls.length === 2, 'two are there')
  await db.put('k', 'v')
  t.equal(server.count(PUT), 2)
  for (const { number } of heard.calls) heard.answer({ number, response: putResponse })
  await Promise.all(waiting)
})

t.test('a server without it is asked once on each connection', async t => {
  const server = await FakeServer.start(t)
  let asked = 0
  server.duplex(PIPE, stream => {
    asked++
    stream.emit('error', { code: 12, details: 'unknown service kvorum.v1.Pipe' })
  })
  server.unary(PUT, () => ({ header }))
  const db = await clientOf(t, [server])
  const some = () => Promise.all([1, 2, 3].map(() => db.put('k', 'v')))
  for (let i = 0; i < 20; i++) await some()
  t.equal(asked, 1)
  server.cut()
  for (let tries = 0; asked < 2 && tries < 1_000; tries++) await some().catch(() => undefined)
  t.equal(asked, 2)
  for (let i = 0; i < 20; i++) await some()
  t.equal(asked, 2)
})

const BURST = 500
/** The calls before the one that opens a stream. */
const ALONE = 7

const burst = (db: KvorumClient): Promise<unknown> =>
  Promise.all(Array.from({ length: BURST }, () => db.put('k', 'v', { timeoutMs: 60_000 })))

/** Without its timer, the wait for a stream lasts until the server responds, however slow the machine is. */
function waitForStreams(t: Test): void {
  const { restore } = t.capture(timers, 'setTimeout', () => undefined)
  syncBuiltinESMExports()
  t.teardown(() => {
    restore()
    syncBuiltinESMExports()
  })
}

t.test('a burst waits for the stream that it opens', async t => {
  waitForStreams(t)
  const server = await FakeServer.start(t)
  const heard = takePipes(server, BURST)
  server.unary(PUT, () => ({ header }))
  const done = burst(await clientOf(t, [server]))
  await until(() => heard.calls.length + server.count(PUT) === BURST, 'all are there')
  t.equal(server.count(PUT), ALONE)
  heard.streams[0]!.write({ answers: heard.calls.map(({ number }) => ({ number, response: putResponse })) })
  await done
})

t.test('a burst opens a new stream while the server has not yet ended an idle one', async t => {
  waitForStreams(t)
  const server = await FakeServer.start(t)
  const streams = { idle: 0 }
  server.unary(PUT, () => ({ header }))
  server.duplex(PIPE, stream => {
    stream.write({ calls_max: BURST })
    stream.on('data', ({ calls }: pb.PipeRequest) =>
      stream.write({ answers: calls.map(({ number }) => ({ number, response: putResponse })) }),
    )
    stream.on('end', () => streams.idle++)
  })
  const db = await clientOf(t, [server])
  await burst(db)
  await until(() => streams.idle === 1, 'the client ends its side')
  await burst(db)
  t.equal(server.count(PUT), 2 * ALONE)
})

t.test('through a proxy, a stream is replaced before it has sent 1 MiB', async t => {
  // Like a proxy, the fake server sends a `date` header.
  const server = await FakeServer.start(t)
  const sent: number[] = []
  server.unary(PUT, () => ({ header }))
  server.duplex(PIPE, stream => {
    const at = sent.push(0) - 1
    stream.write({ calls_max: BURST })
    stream.on('data', (request: pb.PipeRequest) => {
      sent[at]! += codec('kvorum.v1.PipeRequest').encode(request).length
      stream.write({ answers: request.calls.map(({ number }) => ({ number, response: putResponse })) })
    })
    stream.on('end', () => stream.end())
  })
  const db = await clientOf(t, [server])
  const write = async (): Promise<void> => {
    while (sent.reduce((sum, bytes) => sum + bytes, 0) < 3_000_000) await db.put('k', Buffer.alloc(5_000))
  }
  await Promise.all(Array.from({ length: 16 }, write))
  t.ok(Math.max(...sent) < 1_000_000)
})

for (const [methodMax, what, piped] of [
  [pb.PipedMethod.LEASE_REVOKE, 'use the stream of a server that takes them', BURST - ALONE],
  [0, 'go by themselves to an older server', 0],
] as const)
  t.test(`lease calls ${what}`, async t => {
    waitForStreams(t)
    const server = await FakeServer.start(t)
    const heard = takePipes(server, BURST, methodMax)
    const [GRANT, REVOKE] = ['etcdserverpb.Lease/LeaseGrant', 'etcdserverpb.Lease/LeaseRevoke'] as const
    for (const name of [GRANT, REVOKE]) server.unary(name, () => 'silence')
    const db = await clientOf(t, [server])
    for (let at = 0; at < BURST; at++)
      (at % 2 === 0 ? db.lease(9) : db.revokeLease(1n)).catch(() => undefined)
    const alone = (): number => server.count(GRANT) + server.count(REVOKE)
    await until(() => heard.calls.length + alone() === BURST, 'all are there')
    t.equal(heard.calls.length, piped)
  })

for (const [what, reply] of [
  ['refuses the stream', stream => stream.emit('error', { code: status.UNIMPLEMENTED, details: 'unknown' })],
  ['says nothing on the stream', () => undefined],
] as const satisfies [string, (stream: FakeStream<typeof PIPE>) => unknown][])
  t.test(`a burst goes call by call if the server ${what}`, async t => {
    const server = await FakeServer.start(t)
    server.duplex(PIPE, reply)
    server.unary(PUT, () => ({ header }))
    await burst(await clientOf(t, [server]))
    t.equal(server.count(PUT), BURST)
  })

t.test('a write that is given up while it waits for the stream is never sent', async t => {
  const server = await FakeServer.start(t)
  const gone = new AbortController()
  const keys: string[] = []
  server.duplex(PIPE, () => undefined)
  server.unary(PUT, ({ key }) => (keys.push(Buffer.from(key).toString()), { header }))
  const db = await clientOf(t, [server])
  const others = burst(db)
  const reason = new Error('enough')
  const given = db.put('given up', 'v', { signal: gone.signal }).catch((error: unknown) => error)
  await nextRound()
  gone.abort(reason)
  t.equal(await given, reason, 'its outcome is not in doubt')
  await others
  await db.put('last', 'v')
  t.notOk(keys.includes('given up'))
})

t.test('answers that came before the end of the stream are all delivered', async t => {
  const { heard, db } = await piped(t, {}, BURST)
  const done = burst(db)
  await until(() => heard.calls.length === BURST, 'all are there')
  const answers = heard.calls.map(({ number }) => ({ number, response: putResponse }))
  heard.streams.at(-1)!.write({ answers })
  heard.streams.at(-1)!.end()
  await t.resolves(done)
})

t.test('a few calls, and a client that is told so, open no stream', async t => {
  const server = await FakeServer.start(t)
  const heard = takePipes(server)
  server.unary(PUT, () => ({ header }))
  const single = await clientOf(t, [server])
  for (let i = 0; i < 7; i++) await single.put('k', 'v')
  const plain = await clientOf(t, [server], { pipelining: false })
  for (let i = 0; i < 10; i++) await Promise.all([1, 2, 3].map(() => plain.put('k', 'v')))
  t.equal(heard.streams.length, 0)
})

t.test('a stream without calls is ended, and so is one whose server is going', async t => {
  const { heard, db, server } = await piped(t)
  await until(() => heard.ended === 1, 'nobody has called for a while')
  await warmed(db, server, heard)
  heard.calls.length = 0
  const put = db.put('k', 'v')
  await until(() => heard.calls.length === 1, 'it is there')
  heard.streams.at(-1)!.write({ closing: true })
  // The fake ends its side at once, which a server does when everything is answered.
  heard.answer({ number: heard.calls[0]!.number, response: putResponse })
  await put
  await until(() => heard.ended === 2, 'the client ends its side')
})

t.test('a token that is not that of the stream goes with the call', async t => {
  const server = await FakeServer.start(t)
  const heard = takePipes(server)
  let tokens = 0
  server.unary('etcdserverpb.Auth/Authenticate', () => ({ header, token: `token-${++tokens}` }))
  const db = await clientOf(t, [server], { auth: { username: 'ann', password: 'hers' } })
  await warmed(db, server, heard)
  heard.calls.length = 0
  const get = db.get('k')
  await until(() => heard.calls.length === 1, 'it is there')
  t.same(heard.calls[0]!.metadata, [])
  heard.answer({ number: heard.calls[0]!.number, code: 16, details: 'etcdserver: invalid auth token' })
  await until(() => heard.calls.length === 2, 'it is there again')
  t.match(heard.calls[1]!.metadata, [{ name: 'token', value: 'token-2' }])
  heard.answer({ number: heard.calls[1]!.number, response: rangeResponse('v') })
  t.equal((await get)?.text(), 'v')
})

t.test('giving up a call while the server is going does not lose the answers to the others', async t => {
  const { heard, db } = await piped(t)
  const gone = new AbortController()
  const given = db.put('k', 'v', { signal: gone.signal })
  const other = db.put('k', 'v')
  await until(() => heard.calls.length === 2, 'both are there')
  const stream = heard.streams.at(-1)!.removeAllListeners('end')
  stream.write({ closing: true })
  await until(() => stream.readableEnded, 'the client ends its side')
  gone.abort(new Error('enough'))
  await t.rejects(given, { message: 'enough' })
  heard.answer({ number: heard.calls[1]!.number, response: putResponse })
  stream.end()
  await t.resolves(other)
})

for (const limit of ['grpc.max_receive_message_length', 'grpc.max_send_message_length'])
  t.test(`calls go by themselves if ${limit} is too low for a shared message`, async t => {
    const server = await FakeServer.start(t)
    const asked = t.capture(Way.prototype, 'pipeFor', () => null)
    await (await clientOf(t, [server], { channelOptions: { [limit]: 1_000 } })).put('k', 'v')
    t.equal(asked().length, 0)
    for (const bytes of [-1, 4 * 2 ** 20])
      await (await clientOf(t, [server], { channelOptions: { [limit]: bytes } })).put('k', 'v')
    t.equal(asked().length, 2)
  })

t.test('a list of instances fails if both of its reads are denied in one message', async t => {
  const { heard, db } = await piped(t)
  const first = db.instances('api').next()
  await until(() => heard.calls.length === 2, 'both are there')
  const denied = { code: status.PERMISSION_DENIED, details: 'etcdserver: permission denied' }
  heard.streams.at(-1)!.write({ answers: heard.calls.map(({ number }) => ({ number, ...denied })) })
  await t.rejects(first, { code: 'ERR_KV_PERMISSION_DENIED' })
})
