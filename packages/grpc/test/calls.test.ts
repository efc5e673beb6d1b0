import { deflateSync, gzipSync } from 'node:zlib'
import t from 'tap'
import type { Status } from '@kvorum/grpc'
import { CODE, FLAG, FRAME } from '#src/frames.js'
import { Echo, pattern, start, until, type Client } from './rig.js'
import { begin, call, callFields, data, frame, HELLO_WIDE, literal, message, reset } from './wire.js'

/** gRPC over HTTP/2, as its protocol says. */

const SMALL = { limits: { messageBytesMax: 1000 } }

async function statusOf(client: Client, stream: number): Promise<Map<string, string>> {
  await until('the end of the call', () => client.hearing.answer(stream).ended)
  return client.hearing.answer(stream).heads.at(-1)!
}

t.test('one message, one answer: head, message and trailers, each once', async t => {
  const client = start(t).connect()
  for (const stream of [1, 3, 5]) client.say(call(stream, '/one', 'hello'))
  await client.settled()
  for (const stream of [1, 3, 5]) {
    const { heads, data, reset } = client.hearing.answer(stream)
    t.strictSame(heads.map(Object.fromEntries), [
      { ':status': '200', 'content-type': 'application/grpc' },
      { 'grpc-status': '0' },
    ])
    t.strictSame({ data, reset }, { data: message('hello'), reset: null })
  }
  t.equal(client.writes.length, 1, 'what one round of the event loop has to say leaves in one write')
})

t.test('messages in both directions, on many calls at once', async t => {
  const { connect, service } = start(t)
  const client = connect()
  const streams = Array.from({ length: 50 }, (_, at) => 2 * at + 1)
  for (const stream of streams) client.say(begin(stream, '/echo'))
  for (let round = 0; round < 5; round++) {
    for (const stream of streams) client.say(data(stream, message(`${stream}: ${round}`)))
    await client.settled()
    t.strictSame(client.hearing.answer(99).data.subarray(-7), message(`99: ${round}`).subarray(-7))
  }
  for (const stream of streams) client.say(data(stream, Buffer.of(), FLAG.endStream))
  await client.settled()
  for (const stream of streams) {
    const said = [0, 1, 2, 3, 4].map(round => message(`${stream}: ${round}`))
    t.strictSame(client.hearing.answer(stream).data, Buffer.concat(said))
    t.equal(client.hearing.status(stream), '0')
  }
  t.equal(service.gone.length, 0)
})

t.test('large messages, both ways', async t => {
  const client = start(t).connect(HELLO_WIDE)
  const large = pattern(4_000_000)
  client.say(begin(1, '/one'))
  await client.upload(1, large)
  t.equal((await statusOf(client, 1)).get('grpc-status'), '0')
  t.ok(client.hearing.answer(1).data.equals(message(large)))
})

t.test('how long a client waits, in every unit', async t => {
  const { connect, service } = start(t)
  const client = connect()
  const cases: Readonly<Record<string, number>> = {
    '2H': 7_200_000,
    '3M': 180_000,
    '4S': 4000,
    '5m': 5,
    '6u': 0.006,
    '7n': 0.000007,
    '99999999H': 359_999_996_400_000,
  }
  let stream = 1
  for (const [text, ms] of Object.entries(cases)) {
    client.say(begin(stream, '/keep', [['grpc-timeout', text]]))
    t.ok(Math.abs(service.opened.at(-1)!.head.timeoutMs / ms - 1) < 1e-9, text)
    stream += 2
  }
  client.say(begin(stream, '/keep'))
  t.equal(service.opened.at(-1)!.head.timeoutMs, Infinity)
  const before = service.opened.length
  for (const text of ['5', 'S', '5s', '-5S', '5.5S', '123456789S', '5 S', '5SS']) {
    stream += 2
    client.say(begin(stream, '/keep', [['grpc-timeout', text]]))
    t.match(await statusOf(client, stream), new Map([['grpc-status', '13']]), text)
  }
  t.equal(service.opened.length, before)
})

t.test('a deadline ends its call on both sides, and no other', async t => {
  const { connect, service, time } = start(t)
  const client = connect()
  client.say(begin(1, '/keep', [['grpc-timeout', '50m']]), begin(3, '/keep', [['grpc-timeout', '5S']]))
  time.now += 51
  t.equal((await statusOf(client, 1)).get('grpc-status'), '4')
  t.equal(client.hearing.answer(1).reset, 0, 'the client need not go on')
  t.strictSame(
    service.gone.map(({ id }) => id),
    [1],
  )
  service.opened[0]!.answer(Buffer.from('too late'))
  client.say(data(1, message('more'), FLAG.endStream))
  time.now += 5000
  t.equal((await statusOf(client, 3)).get('grpc-status'), '4')
  t.equal(client.hearing.answer(1).data.length, 0)
  t.equal(client.hearing.goAway, null)
})

t.test('a call that its client gives up is over for everybody', async t => {
  const { connect, service } = start(t)
  const client = connect()
  client.say(begin(1, '/keep'), data(1, message('x')), reset(1))
  const [given] = service.opened
  t.strictSame(service.gone, [given])
  const over = new Promise<void>(resolve => given!.whenOver(resolve))
  given!.write(Buffer.from('x'))
  given!.refuse({ code: 1, details: '' })
  given!.flow(false)
  given!.flow(true)
  await over
  await client.settled()
  t.strictSame(client.hearing.answer(1), { heads: [], data: Buffer.of(), ended: false, reset: null })
  client.say(begin(3, '/keep'))
  client.destroy()
  await until('the end of the connection', () => service.gone.length === 2)
})

t.test('what is no gRPC is told so by a status of HTTP', async t => {
  const { connect, service } = start(t, { limits: { headBytesMax: 1000 } })
  const client = connect()
  const request = (method: string, type: string, ...more: Buffer[]): Buffer =>
    Buffer.concat([
      literal(':method', method),
      literal(':scheme', 'http'),
      literal(':path', '/one'),
      ...(type === '' ? [] : [literal('content-type', type)]),
      ...more,
    ])
  const cases: readonly (readonly [string, Buffer])[] = [
    ['405', request('GET', 'application/grpc')],
    ['415', request('POST', '')],
    ['415', request('POST', 'application/json')],
    ['415', request('POST', 'application/grpc-web+proto')],
    ['431', request('POST', 'application/grpc', literal('token', 'x'.repeat(1000)))],
    ['200', request('POST', 'application/grpc')],
    ['200', request('POST', 'application/grpc+proto')],
    ['200', request('POST', 'application/grpc;charset=utf-8')],
    ['200', request('POST', 'Application/gRPC')],
  ]
  for (const [at, [status, fields]] of cases.entries()) {
    const stream = 2 * at + 1
    client.say(frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, stream, fields))
    await until('an answer', () => client.hearing.answer(stream).ended)
    t.equal(client.hearing.answer(stream).heads[0]!.get(':status'), status)
  }
  t.equal(service.opened.length, 4)
})

t.test('compressed messages', async t => {
  const client = start(t, SMALL).connect()
  const said = Buffer.from('hello '.repeat(100))
  const cases: readonly (readonly [string, string, Buffer, RegExp?])[] = [
    ['gzip', '0', message(gzipSync(said), 1)],
    ['gzip', '0', message(said, 0)],
    ['deflate', '0', message(deflateSync(said), 1)],
    ['identity', '0', message(said)],
    ['identity', '13', message(said, 1), /grpc-encoding is not set/],
    ['', '13', message(said, 1), /grpc-encoding is not set/],
    ['gzip', '13', message(said, 1), /could not be decompressed with gzip/],
    ['gzip', '13', message(said, 2), /must be 0 or 1, not 2/],
    ['gzip', '8', message(gzipSync(Buffer.alloc(1_000_000)), 1), /larger than max/],
    ['br', '12', message(said, 1), /use gzip or deflate/],
    ['br', '0', message(said)],
  ]
  for (const [at, [encoding, status, bytes, details]] of cases.entries()) {
    const stream = 2 * at + 1
    const more = encoding === '' ? [] : [['grpc-encoding', encoding] as const]
    client.say(begin(stream, '/one', more), data(stream, bytes, FLAG.endStream))
    const trailers = await statusOf(client, stream)
    t.equal(trailers.get('grpc-status'), status, `${encoding}: ${status}`)
    if (details !== undefined) t.match(trailers.get('grpc-message'), details)
    else t.strictSame(client.hearing.answer(stream).data, message(said))
    if (status === '12') t.equal(trailers.get('grpc-accept-encoding'), 'identity,deflate,gzip')
  }
})

t.test('messages that are too long or not whole', async t => {
  const { connect, service } = start(t, SMALL)
  const client = connect()
  client.say(begin(1, '/one'), data(1, message('x', 0, 1001)))
  t.match((await statusOf(client, 1)).get('grpc-message'), /larger than max \(1001 vs\. 1000\)/)
  client.say(begin(3, '/echo'), data(3, message('half', 0, 8), FLAG.endStream))
  t.equal((await statusOf(client, 3)).get('grpc-status'), '13')
  const trailers = frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, 5, literal('x', 'y'))
  client.say(begin(5, '/echo'), data(5, message('whole')), data(5, Buffer.of(0, 0)), trailers)
  t.equal((await statusOf(client, 5)).get('grpc-status'), '13')
  t.strictSame(service.gone, service.opened, 'whoever works on them is told')
})

t.test(
  'texts of refusals: ASCII as it is, anything else by its bytes, none too long for a frame',
  async t => {
    const client = start(t).connect()
    const cases: readonly (readonly [said: string, heard: string])[] = [
      ['plain, with ~ and "quotes"', 'plain, with ~ and "quotes"'],
      ['100%', '100%25'],
      ['two\r\nlines', 'two%0D%0Alines'],
      ['schön 水', 'sch%C3%B6n %E6%B0%B4'],
      ['x'.repeat(50_000), 'x'.repeat(4096)],
      ['水'.repeat(50_000), '%E6%B0%B4'.repeat(1365)],
    ]
    for (const [at, [said, heard]] of cases.entries()) {
      const stream = 2 * at + 1
      client.say(begin(stream, '/refuse'))
      await client.upload(stream, Buffer.from(said))
      t.strictSame(Object.fromEntries(await statusOf(client, stream)), {
        ':status': '200',
        'content-type': 'application/grpc',
        'grpc-status': '9',
        'grpc-message': heard,
      })
    }
  },
)

t.test('what a client says beside its message', async t => {
  const { connect, service } = start(t)
  const client = connect()
  const more = [
    ['token', 'first'],
    ['token', 'second'],
    ['trace-bin', 'AAEC'],
    ['empty', ''],
  ] as const
  client.say(begin(1, '/one', more))
  const { head } = service.opened[0]!
  t.strictSame(
    ['token', 'trace-bin', 'empty', 'none', ':scheme'].map(name => head.get(name)),
    ['first', 'AAEC', '', '', 'http'],
  )
})

t.test('a head over several frames, padded and with a priority', async t => {
  const client = start(t).connect()
  const fields = callFields('/one')
  const [one, two] = [fields.subarray(0, 10), fields.subarray(10)]
  const first = Buffer.concat([Buffer.of(3, 0, 0, 0, 0, 16), one, Buffer.alloc(3)])
  client.say(
    frame(FRAME.headers, FLAG.padded | FLAG.priority, 1, first),
    frame(FRAME.continuation, 0, 1),
    frame(FRAME.continuation, FLAG.endHeaders, 1, two),
    data(1, Buffer.concat([Buffer.of(200), message('padded'), Buffer.alloc(200)]), FLAG.padded),
    data(1, Buffer.of(0), FLAG.padded | FLAG.endStream),
  )
  t.equal((await statusOf(client, 1)).get('grpc-status'), '0')
  t.strictSame(client.hearing.answer(1).data, message('padded'))
})

t.test('a call that is refused at once is never opened, and the next one is served', async t => {
  class Busy extends Echo {
    isBusy = true
    refuseAtOnce = (): Status | null => (this.isBusy ? { code: 8, details: 'busy' } : null)
  }
  const service = new Busy()
  const client = start(t, {}, service).connect()
  client.say(begin(1, '/one'), data(1, message('a')), data(1, Buffer.of(), FLAG.endStream))
  t.match(Object.fromEntries(await statusOf(client, 1)), { 'grpc-status': '8', 'grpc-message': 'busy' })
  t.equal(client.hearing.answer(1).reset, CODE.noError, 'the client may stop sending')
  t.equal(service.opened.length, 0)
  service.isBusy = false
  client.say(call(3, '/one', 'b'))
  t.equal((await statusOf(client, 3)).get('grpc-status'), '0')
})

t.test('a flood of calls leaves the event loop to others in between', async t => {
  const { connect, service } = start(t)
  const client = connect()
  await client.settled()
  for (let first = 1; first < 4_000; first += 400)
    client.push(Buffer.concat(Array.from({ length: 200 }, (_, at) => call(first + 2 * at, '/one', 'a'))))
  const opened = [0]
  await until('all calls', () => opened.push(service.opened.length) > 0 && service.opened.length === 2_000)
  t.equal(Math.max(...opened.slice(1).map((count, round) => count - opened[round]!)), 200)
})
