import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Metadata } from '@grpc/grpc-js'
import { commandHeader, LIMITS } from '@kvorum/model'
import { codec, pb, type MessageName } from '@kvorum/protocol'
import t from 'tap'
import { bytes, Caller, withServer, type Streamed } from './caller.js'
import { running, until } from './harness.js'
import { collectTraces } from './traceCollector.js'
import { signIn, withUsers } from './users.js'

t.setTimeout(300_000)

const PIPE = 'kvorum.v1.Pipe/Open'
const RENEW = 'kvorum.v1.Pipe/Renew'
const { RANGE, PUT, TXN, LEASE_GRANT, LEASE_REVOKE } = pb.PipedMethod
const key = bytes('k')

const encoded = <Name extends MessageName>(
  name: Name,
  message: Parameters<ReturnType<typeof codec<Name>>['encode']>[0],
): Uint8Array => codec(name).encode(message)
const put = (value: string): Uint8Array => encoded('etcdserverpb.PutRequest', { key, value: bytes(value) })
const get = encoded('etcdserverpb.RangeRequest', { key })

/** A stream that the server has taken. */
async function opened(caller: Caller, metadata?: Metadata): Promise<Streamed<typeof PIPE>> {
  const pipe = caller.open(PIPE, metadata)
  await until(() => pipe.got.length > 0, 'the server says that it takes calls')
  return pipe
}

const answersOf = ({ got }: Streamed<typeof PIPE>): pb.PipedAnswer[] => got.flatMap(({ answers }) => answers)

async function answerTo(pipe: Streamed<typeof PIPE>, number: number): Promise<pb.PipedAnswer> {
  const find = (): pb.PipedAnswer | undefined =>
    answersOf(pipe).find(answer => answer.number === number && !answer.more)
  await until(() => find() !== undefined, `an answer to ${number}`)
  return find()!
}

t.test('calls of one message are answered each by itself', t =>
  withServer(t, async caller => {
    const pipe = await opened(caller)
    t.equal(pipe.got[0]!.calls_max, LIMITS.streamsPerConnectionMax)
    pipe.send({
      calls: [
        { number: 1, method: PUT, request: put('v') },
        { number: 2, method: RANGE, request: get },
        { number: 3, method: RANGE, request: encoded('etcdserverpb.RangeRequest', {}) },
        {
          number: 4,
          method: TXN,
          request: encoded('etcdserverpb.TxnRequest', { success: [{ request_range: { key } }] }),
        },
      ],
    })
    t.match(codec('etcdserverpb.PutResponse').decode((await answerTo(pipe, 1)).response), {
      header: { revision: 2 },
    })
    t.match(codec('etcdserverpb.RangeResponse').decode((await answerTo(pipe, 2)).response), {
      kvs: [{ value: bytes('v') }],
    })
    t.match(await answerTo(pipe, 3), {
      code: 3,
      details: 'etcdserver: key is not provided',
      outcome: 'notApplied',
    })
    t.equal((await answerTo(pipe, 4)).code, 0)
    pipe.call.end()
    await until(() => pipe.ended() !== null, 'the end')
    t.match(pipe.ended(), { code: 0 })
  }),
)

t.test('a call can name its session in fields, which are checked like the metadata', t =>
  withServer(t, async (caller, server) => {
    const pipe = await opened(caller)
    t.ok(pipe.got[0]!.reads_session_fields)
    const session = 2n ** 64n - 1n
    const call = { method: PUT, request: put('v'), session }
    const metadata = [{ name: 'kvorum-session', value: '9:1:1' }]
    pipe.send({ calls: [{ ...call, number: 1, sequence: 3, acknowledged_below: 2, metadata }] })
    await answerTo(pipe, 1)
    const written = server.node.seen.at(-1)!.request
    t.strictSame(written.kind === 'write' && commandHeader(written.command).session, {
      session,
      sequence: 3,
      acknowledgedBelow: 2,
    })
    const wrong = [{}, { sequence: 2, acknowledged_below: 3 }, { sequence: Number.MAX_SAFE_INTEGER }]
    for (const [at, numbers] of wrong.entries()) {
      pipe.send({ calls: [{ ...call, ...numbers, number: at + 2 }] })
      t.match(await answerTo(pipe, at + 2), { code: 3, details: /kvorum-session/, outcome: 'notApplied' })
    }
  }),
)

t.test('leases are granted and revoked in the stream, and renewed many at a time', t =>
  withServer(t, async caller => {
    const pipe = await opened(caller)
    t.equal(pipe.got[0]!.method_max, LEASE_REVOKE)
    const grant = encoded('etcdserverpb.LeaseGrantRequest', { TTL: 600 })
    pipe.send({ calls: [1, 2].map(number => ({ number, method: LEASE_GRANT, request: grant })) })
    const idOf = async (number: number): Promise<bigint> =>
      codec('etcdserverpb.LeaseGrantResponse').decode((await answerTo(pipe, number)).response).ID
    const [revoked, kept] = [await idOf(1), await idOf(2)]
    const revoke = encoded('etcdserverpb.LeaseRevokeRequest', { ID: revoked })
    pipe.send({ calls: [{ number: 3, method: LEASE_REVOKE, request: revoke }] })
    t.equal((await answerTo(pipe, 3)).code, 0)
    const { leases } = await caller.call(RENEW, { leases: [{ ID: revoked }, { ID: kept }] })
    t.same(
      leases.map(({ ID, TTL }) => [ID, TTL]),
      [
        [revoked, 0],
        [kept, 600],
      ],
    )
    const many = (length: number) => ({ leases: Array.from({ length }, () => ({ ID: kept })) })
    t.equal((await caller.call(RENEW, many(LIMITS.renewalsPerCallMax))).leases.length, 128)
    await t.rejects(caller.call(RENEW, many(LIMITS.renewalsPerCallMax + 1)), /at most 128 leases/)
    pipe.call.end()
  }),
)

t.test('the client ends its side while calls are under way: they are answered, and then the stream ends', t =>
  withServer(t, async (caller, { node }) => {
    const pipe = await opened(caller)
    let go = (): void => {}
    node.held = new Promise(resolve => (go = resolve))
    pipe.send({ calls: [{ number: 1, method: PUT, request: put('v') }] })
    pipe.call.end()
    await until(() => node.seen.length === 1, 'the node has it')
    t.equal(pipe.ended(), null)
    go()
    t.equal((await answerTo(pipe, 1)).code, 0)
    await until(() => pipe.ended() !== null, 'the end')
  }),
)

t.test('what was given up, and what is late, is given up in the node', t =>
  withServer(t, async (caller, { node }) => {
    const pipe = await opened(caller)
    let go = (): void => {}
    node.held = new Promise(resolve => (go = resolve))
    pipe.send({
      calls: [
        { number: 1, method: PUT, request: put('v') },
        { number: 2, method: PUT, request: put('v'), timeout_ms: 1 },
      ],
    })
    await until(() => node.seen.length === 2, 'both are there')
    pipe.send({ canceled: [1, 77] })
    await until(() => node.seen[0]!.options!.signal!.aborted, 'the first is given up')
    t.match(await answerTo(pipe, 2), { code: 4, outcome: 'unknown' })
    t.ok(node.seen[1]!.options!.signal!.aborted)
    go()
    node.held = null
    pipe.send({ calls: [{ number: 1, method: RANGE, request: get }] })
    t.equal((await answerTo(pipe, 1)).code, 0, 'its number can be given again')
    t.equal(answersOf(pipe).length, 2)
  }),
)

t.test('the last call of a half-closed stream is told that it is late', t =>
  withServer(t, async (caller, { node }) => {
    const pipe = await opened(caller)
    let go = (): void => {}
    node.held = new Promise(resolve => (go = resolve))
    pipe.send({ calls: [{ number: 1, method: PUT, request: put('v'), timeout_ms: 200 }] })
    pipe.call.end()
    await until(() => pipe.ended() !== null, 'the end')
    go()
    t.match(answersOf(pipe), [{ number: 1, code: 4, outcome: 'unknown' }])
  }),
)

t.test('a lost stream gives up its calls', t =>
  withServer(t, async (caller, { node }) => {
    const pipe = await opened(caller)
    node.held = new Promise(() => {})
    pipe.send({ calls: [{ number: 1, method: PUT, request: put('v') }] })
    await until(() => node.seen.length === 1, 'it is there')
    pipe.call.cancel()
    await until(() => node.seen[0]!.options!.signal!.aborted, 'it is given up')
    node.held = null
  }),
)

t.test('a broken client is refused', t =>
  withServer(t, async (caller, { node }) => {
    const pipe = await opened(caller)
    pipe.send({
      calls: [
        { number: 1, request: get },
        { number: 2, method: 99, request: get },
        { number: 3, method: RANGE, request: bytes('\xff\xff') },
        { number: 4, method: RANGE, request: get, metadata: [{ name: 'client-api-version', value: '\n' }] },
      ],
    })
    t.match(await answerTo(pipe, 1), { code: 12, details: /does not support the method 0/ })
    t.match(await answerTo(pipe, 2), { code: 12, details: /does not support the method 99/ })
    t.match(await answerTo(pipe, 3), { code: 3, details: /^kvorum: malformed request/ })
    t.match(await answerTo(pipe, 4), { code: 3, details: 'etcdserver: invalid client api version' })
    node.held = new Promise(() => {})
    pipe.send({ calls: [1, 1].map(number => ({ number, method: RANGE, request: get })) })
    await until(() => pipe.ended() !== null, 'the end')
    t.match(pipe.ended(), { code: 3, details: /two calls in progress have the id 1/ })
    node.held = null

    const noise = await opened(caller)
    noise.call.write(Buffer.from('\xff\xff\xff'))
    await until(() => noise.ended() !== null, 'the end')
    t.match(noise.ended(), { code: 3, details: /^kvorum: malformed request/ })
    t.ok(await caller.call('etcdserverpb.KV/Range', { key }), 'the server goes on')
  }),
)

t.test('no more calls than --max-concurrent-streams, no larger ones than --max-request-bytes', t =>
  withServer(
    t,
    async (caller, { node }) => {
      const pipe = await opened(caller)
      t.equal(pipe.got[0]!.calls_max, 3)
      node.held = new Promise(() => {})
      pipe.send({ calls: [1, 2, 3, 4].map(number => ({ number, method: RANGE, request: get })) })
      t.match(await answerTo(pipe, 4), { code: 8, details: 'etcdserver: too many requests' })
      t.equal(node.seen.length, 3)
      node.held = null
      pipe.send({ canceled: [1], calls: [{ number: 5, method: PUT, request: put('v'.repeat(2000)) }] })
      t.match(await answerTo(pipe, 5), { code: 3, details: 'etcdserver: request is too large' })
    },
    ['--max-concurrent-streams=3', '--max-request-bytes=1024'],
  ),
)

t.test('a large answer comes in parts, and does not keep the others', t =>
  withServer(t, async caller => {
    const value = Buffer.alloc(1_500_000, 'large')
    await caller.call('etcdserverpb.KV/Put', { key, value })
    for (let i = 0; i < 3; i++) await caller.call('etcdserverpb.KV/Put', { key: bytes(`k${i}`), value })
    const pipe = await opened(caller)
    const all = encoded('etcdserverpb.RangeRequest', { key, range_end: bytes('l') })
    const none = encoded('etcdserverpb.RangeRequest', { key: bytes('none') })
    pipe.send({
      calls: [
        { number: 1, method: RANGE, request: get },
        { number: 2, method: RANGE, request: all },
        { number: 3, method: RANGE, request: none },
      ],
    })
    await answerTo(pipe, 1)
    await answerTo(pipe, 2)
    const answers = answersOf(pipe)
    t.ok(answers.findIndex(({ number }) => number === 3) < answers.findIndex(({ number }) => number === 1))
    const whole = (wanted: number): Buffer =>
      Buffer.concat(answers.flatMap(({ number, response }) => (number === wanted ? [response] : [])))
    t.ok(value.equals(codec('etcdserverpb.RangeResponse').decode(whole(1)).kvs[0]!.value))
    const { kvs, count } = codec('etcdserverpb.RangeResponse').decode(whole(2))
    t.equal(count, 4)
    t.ok(kvs.every(kv => value.equals(kv.value)))
  }),
)

t.test('a client that does not read is not read from', t =>
  withServer(t, async (caller, { node }) => {
    await caller.call('etcdserverpb.KV/Put', { key, value: Buffer.alloc(50_000) })
    const pipe = await opened(caller)
    pipe.call.pause()
    const before = node.seen.length
    const sent = 1_000
    for (let number = 1; number <= sent; number++)
      pipe.send({ calls: [{ number, method: RANGE, request: get }] })
    // Everything that the server takes in has been taken in when another connection's call has come back, twice.
    const seen = async (): Promise<number> => {
      const then = node.seen.length
      await caller.call('etcdserverpb.Maintenance/Status', {})
      return node.seen.length === then ? then : seen()
    }
    t.ok((await seen()) - before < sent, 'some calls wait outside')
    pipe.call.resume()
    await until(() => answersOf(pipe).length === sent, 'all answers')
    t.ok(answersOf(pipe).every(({ code }) => code === 0))
  }),
)

t.test('users, sessions, the audit log and traces see each call', async t => {
  const log = join(t.testdir(), 'audit.log')
  await using collector = await collectTraces()
  const flags = [
    `--audit-log=${log}`,
    '--enable-distributed-tracing',
    `--distributed-tracing-address=${collector.address}`,
  ]
  await withServer(
    t,
    async (caller, server) => {
      await withUsers(server)
      const { tokens } = await signIn(caller, server)
      const metadata = new Metadata()
      metadata.set('token', tokens.reader)
      metadata.set('kvorum-session', 'of no single call')
      const pipe = await opened(caller, metadata)
      const request = encoded('etcdserverpb.PutRequest', { key: bytes('w/1') })
      const asWriter = { name: 'Token', value: tokens.writer }
      const inSession = { name: 'kvorum-session', value: '9:3:2' }
      const traced = { name: 'traceparent', value: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` }
      pipe.send({
        calls: [
          { number: 1, method: PUT, request },
          { number: 2, method: PUT, request, metadata: [asWriter] },
          { number: 3, method: PUT, request, metadata: [asWriter, inSession, traced] },
        ],
      })
      t.match(await answerTo(pipe, 1), { code: 7, details: 'etcdserver: permission denied' })
      t.match(await answerTo(pipe, 2), { code: 0 })
      t.match(await answerTo(pipe, 3), { code: 0 })
      const written = server.node.seen.at(-1)!.request
      t.match(written.kind === 'write' && commandHeader(written.command), { session: { sequence: 3 } })
    },
    flags,
  )
  const records = readFileSync(log, 'utf8')
    .trim()
    .split('\n')
    .map(line => JSON.parse(line) as object)
  const puts = records.filter(record => 'rpc' in record && record.rpc === 'etcdserverpb.KV/Put')
  t.match(puts, [
    { user: 'reader', code: 'PERMISSION_DENIED' },
    { user: 'writer', code: 'OK' },
    { user: 'writer', code: 'OK' },
  ])
  t.ok(
    collector.spans.some(({ trace }) => trace === 'a'.repeat(32)),
    'the trace of a single call',
  )
})

t.test('a server that stops answers calls until the client has ended the stream', async t => {
  const server = await running([], { graceMs: 5_000 })
  const caller = new Caller(server)
  const pipe = await opened(caller)
  const stopped = server.server.stop()
  await until(() => pipe.got.some(({ closing }) => closing), 'the server says that it is going')
  pipe.send({ calls: [{ number: 1, method: PUT, request: put('v') }] })
  t.match(await answerTo(pipe, 1), { code: 0 })
  pipe.call.end()
  await until(() => pipe.ended() !== null, 'the end')
  t.match(pipe.ended(), { code: 0 })
  caller.client.close()
  await stopped
})
