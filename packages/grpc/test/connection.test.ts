import t from 'tap'
import { CODE, FLAG, FRAME, PREFACE, STREAM_ID_MAX } from '#src/frames.js'
import { pattern, start, until, type Client } from './rig.js'
import { begin, call, data, frame, HELLO_WIDE, message, type Heard } from './wire.js'

/** How connections begin, live on and end. */

const pings = (client: Client): Heard[] =>
  client.hearing.of(FRAME.ping).filter(({ flags }) => (flags & FLAG.ack) === 0)

const answerPing = (client: Client): void =>
  client.say(frame(FRAME.ping, FLAG.ack, 0, pings(client).at(-1)!.payload))

const lastTaken = (client: Client): number[] =>
  client.hearing.of(FRAME.goAway).map(({ payload }) => payload.readUInt32BE(0))

t.test('a client that is silent is asked, and given up when it does not answer', async t => {
  const { connect, service, time } = start(t, { keepaliveIntervalMs: 5000, keepaliveTimeoutMs: 300 })
  const client = connect()
  client.say(begin(1, '/keep'))
  for (const count of [1, 2]) {
    time.now += 5001
    await until('the question', () => pings(client).length === count)
    answerPing(client)
    time.now += 301
  }
  await client.settled()
  time.now += 5001
  await until('another question', () => pings(client).length === 3)
  t.equal(client.isOver, false)
  time.now += 301
  await until('the end', () => client.destroyed)
  await until('its calls to be told', () => service.gone.length === 1)
})

t.test('a connection has its time for its greeting, however slowly it speaks', async t => {
  const { connect, time } = start(t, { greetingMs: 10_000 })
  const clients = [Buffer.of(), PREFACE.subarray(0, 5), PREFACE, Buffer.concat([PREFACE, Buffer.of(0, 0)])]
  const slow = clients.map(hello => connect(hello))
  const greeted = connect()
  time.now += 9000
  await greeted.settled()
  slow[1]!.say(PREFACE.subarray(5, 6))
  slow[3]!.say(Buffer.of(0))
  t.notOk(slow.some(({ isOver }) => isOver))
  time.now += 1001
  await until('their end', () => slow.every(({ isOver }) => isOver))
  for (const client of slow) t.match(client.hearing.goAway, { code: CODE.protocolError })
  t.equal(greeted.isOver, false)
})

t.test('a server that is going loses no call', async t => {
  const { connect, service, server } = start(t)
  const client = connect()
  const idle = connect()
  client.say(begin(1, '/one'))
  server.drain(60_000)
  await until('the news', () => pings(client).length + pings(idle).length === 2)
  // This one was on its way.
  client.say(begin(3, '/echo'), data(3, message('taken')))
  answerPing(client)
  answerPing(idle)
  client.say(call(5, '/one', 'not any more'))
  await until('the end of an idle connection', () => idle.isOver)
  await client.settled()
  t.strictSame(lastTaken(client), [STREAM_ID_MAX, 3])
  t.equal(client.hearing.answer(5).reset, CODE.refusedStream, 'clients send it again elsewhere')
  t.equal(service.opened.length, 2)
  client.say(data(1, message('done'), FLAG.endStream))
  await client.settled()
  t.equal(client.hearing.status(1), '0')
  t.equal(client.isOver, false)
  client.say(data(3, Buffer.of(), FLAG.endStream))
  await until('the end, with the last call', () => client.isOver)
  t.equal(client.hearing.status(3), '0')
  t.strictSame(lastTaken(client), [STREAM_ID_MAX, 3, 3], 'no later call than before is named')
})

t.test('connections that come while the server is going are sent away as well', async t => {
  const { connect, server } = start(t)
  server.drain(60_000)
  const client = connect()
  client.say(call(1, '/one', 'taken'))
  await until('the news', () => pings(client).length === 1)
  answerPing(client)
  await until('the end', () => client.isOver)
  t.equal(client.hearing.status(1), '0')
})

t.test('what a client has not read when the server has gone is still sent', async t => {
  const { connect, server, service } = start(t)
  const client = connect(HELLO_WIDE)
  await client.settled()
  server.drain(60_000)
  await until('the news', () => pings(client).length === 1)
  client.reads = false
  client.say(call(1, '/many', '60000'))
  answerPing(client)
  await until('the last call', () => service.opened[0]!.over)
  await client.rounds(3)
  t.equal(client.isOver, true)
  t.notOk(client.hearing.answer(1).ended)
  client.resumeReading()
  await until('the answer', () => client.hearing.status(1) === '0')
  t.ok(client.hearing.answer(1).data.equals(message(pattern(60_000))))
})

t.test('a server that closes tells why, and ends what is under way', async t => {
  const { connect, service, server } = start(t)
  const client = connect()
  client.say(begin(1, '/keep'), begin(3, '/keep'))
  server.close()
  t.strictSame(client.hearing.goAway, { last: 3, code: CODE.noError, reason: '' })
  t.strictSame(service.gone, service.opened)
  client.say(call(5, '/one', 'nobody hears this'))
  t.equal(service.opened.length, 2)
})

t.test('a closed server is not kept in memory by the timer of its drain', async t => {
  const { server } = start(t)
  const set = t.capture(globalThis, 'setTimeout', setTimeout)
  const cleared = t.capture(globalThis, 'clearTimeout', clearTimeout)
  server.drain(60_000)
  const [timer] = set()
  server.close()
  t.ok(cleared().some(({ args }) => args[0] === (timer as { returned: unknown }).returned))
})

t.test('a socket that was lost before it was accepted is no connection', async t => {
  const { connect, server } = start(t)
  const client = connect()
  client.destroy()
  await until('its end', () => client.closed)
  server.accept(client as never)
  t.equal(client.listenerCount('data'), 1, 'only the first time')
})
