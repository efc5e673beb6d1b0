import t from 'tap'
import { CODE, FLAG, FRAME, SETTING } from '#src/frames.js'
import { start, until, type Client } from './rig.js'
import {
  begin,
  call,
  callFields,
  data,
  frame,
  HELLO_WIDE,
  literal,
  message,
  ping,
  reset,
  settings,
  windowUpdate,
} from './wire.js'

/** Known ways to make a server work or keep things for nothing. Each has a bound, and beyond it costs a call or the connection. */

const stream = (at: number): number => 2 * at + 1

/** Says pieces until the server has had enough; returns how many that took. */
function flood(client: Client, count: number, piece: (at: number) => Buffer): number {
  for (let at = 0; at < count; at++) {
    if (client.isOver) return at
    client.say(piece(at))
  }
  return count
}

t.test('rapid reset: calls that are given up at once', async t => {
  const { connect, service, time } = start(t, { limits: { resetsMax: 100, resetsPerSecond: 10 } })
  const client = connect()
  const given = (at: number): Buffer => Buffer.concat([begin(stream(at), '/keep'), reset(stream(at))])
  t.equal(flood(client, 100, given), 100)
  await client.rounds(1)
  time.now += 1000
  t.equal(
    flood(client, 50, at => given(100 + at)),
    11,
    'ten more a second, and the one that is too many',
  )
  t.match(client.hearing.goAway, { code: CODE.enhanceYourCalm })
  t.equal(service.gone.length, 111)
})

t.test('rapid reset by the server: calls that are broken at once', async t => {
  const ways: readonly ((id: number) => Buffer)[] = [
    id => windowUpdate(id, 2 ** 31 - 1),
    id => Buffer.concat([data(id, message('x'), FLAG.endStream), data(id, message('x'))]),
  ]
  for (const way of ways) {
    const { connect } = start(t, { limits: { resetsMax: 100 } })
    const client = connect()
    const broken = (at: number): Buffer => Buffer.concat([begin(stream(at), '/keep'), way(stream(at))])
    t.equal(flood(client, 1000, broken), 101)
    t.match(client.hearing.goAway, { code: CODE.enhanceYourCalm })
  }
})

t.test('floods of what has to be answered, by a client that does not read', async t => {
  const unread = 100_000
  for (const piece of [ping(), settings(), call(1, '/none', '')]) {
    const { connect } = start(t, { limits: { unreadBytesMax: unread } })
    const client = connect()
    await client.settled()
    client.reads = false
    const many = Buffer.concat(Array.from({ length: 100 }, () => piece))
    for (let at = 0; at < 1000 && !client.isOver; at++) {
      // Calls need numbers of their own.
      client.say(piece.length > 50 ? calls(at, 100) : many)
      await client.rounds(1)
    }
    t.equal(client.isOver, true)
    t.ok(client.writableLength < 2 * unread, `${client.writableLength} bytes`)
  }
})

const calls = (from: number, count: number): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, at) => call(stream(from * count + at), '/none', '')))

t.test('floods of what has to be answered, by a client that reads: nothing piles up', async t => {
  const client = start(t).connect()
  for (let at = 0; at < 100; at++) {
    client.say(...Array.from({ length: 100 }, () => Buffer.concat([ping(), settings()])))
    await client.rounds(1)
  }
  t.equal(client.isOver, false)
  t.equal(client.writableLength, 0)
})

t.test('frames that say nothing', async t => {
  const pieces: Readonly<Record<string, Buffer>> = {
    'DATA without bytes': data(1, Buffer.of()),
    'DATA of padding alone': data(1, Buffer.of(3, 0, 0, 0), FLAG.padded),
    'DATA without bytes, of a call that is over': data(3, Buffer.of(), FLAG.endStream),
    PRIORITY: frame(FRAME.priority, 0, 1, Buffer.alloc(5)),
    'SETTINGS that acknowledge nothing': frame(FRAME.settings, FLAG.ack, 0),
    GOAWAY: frame(FRAME.goAway, 0, 0, Buffer.alloc(8)),
    'an unknown type': frame(77, 0, 1),
  }
  for (const [name, piece] of Object.entries(pieces)) {
    const client = start(t, { limits: { emptyFramesMax: 100 } }).connect()
    client.say(begin(1, '/keep'), call(3, '/one', 'x'))
    await client.settled()
    t.equal(
      flood(client, 1000, () => piece),
      101,
      name,
    )
    t.match(client.hearing.goAway, { code: CODE.enhanceYourCalm })
  }
})

t.test('a client may end each call that was refused before it could', async t => {
  const client = start(t, { limits: { emptyFramesMax: 100 } }).connect()
  const ids = Array.from({ length: 300 }, (_, at) => stream(at))
  const ends = ids.map(id => data(id, Buffer.of(), FLAG.endStream))
  client.say(...ids.map(id => begin(id, '/unknown')), ...ends)
  await client.settled()
  t.equal(client.isOver, false)
  client.say(...ends)
  t.match(client.hearing.goAway, { code: CODE.enhanceYourCalm }, 'but only once')
})

t.test('empty frames with requests between them are not in a row', async t => {
  const client = start(t, { limits: { emptyFramesMax: 100 } }).connect()
  for (let id = 1; id < 600; id += 2) {
    client.say(frame(FRAME.priority, 0, id, Buffer.alloc(5)))
    client.say(frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, id, callFields('/echo')))
  }
  await client.settled()
  t.equal(client.isOver, false)
})

t.test('a head that never ends', async t => {
  for (const part of [Buffer.of(), Buffer.of(0), Buffer.alloc(16_384)]) {
    const { connect, service } = start(t)
    const client = connect()
    client.say(frame(FRAME.headers, 0, 1, callFields('/one')))
    t.ok(flood(client, 1000, () => frame(FRAME.continuation, 0, 1, part)) <= 32)
    t.match(client.hearing.goAway, { code: CODE.enhanceYourCalm })
    t.equal(service.opened.length, 0)
  }
})

t.test('a small head that is large when unpacked', async t => {
  const { connect, service } = start(t)
  const client = connect()
  // Into the table, and from there sixteen thousand times.
  const large = Buffer.concat([Buffer.of(0x40), literal('x', 'y'.repeat(4000)).subarray(1)])
  const bomb = Buffer.concat([callFields('/one'), large, Buffer.alloc(12_000, 0x80 | 62)])
  client.say(frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, 1, bomb), call(3, '/one', 'x'))
  await client.settled()
  t.equal(client.hearing.answer(1).heads[0]!.get(':status'), '431')
  t.equal(client.hearing.status(3), '0')
  t.equal(service.opened.length, 1)
})

t.test('more calls than are allowed: refused so that clients try again', async t => {
  const { connect, service } = start(t, { limits: { callsMax: 10 } })
  const client = connect()
  for (let at = 0; at < 20; at++) client.say(begin(stream(at), '/one'))
  t.equal(service.opened.length, 10)
  client.say(data(1, message('x'), FLAG.endStream), call(41, '/one', 'there is a place'))
  await client.settled()
  t.equal(client.hearing.answer(21).reset, CODE.refusedStream)
  t.equal(client.hearing.status(41), '0')
})

/** What is begun and not ended, each a good 10,000 bytes of it. */
const UNENDED: Readonly<Record<string, (id: number) => Buffer>> = {
  'a part of a message': id =>
    Buffer.concat([begin(id, '/one'), data(id, message(Buffer.alloc(10_000), 0, 20_000))]),
  'a whole message': id => Buffer.concat([begin(id, '/one'), data(id, message(Buffer.alloc(10_000)))]),
  'a head': id => begin(id, '/one', [['token', 'x'.repeat(10_000)]]),
}

t.test('calls that never end: what they keep is bounded for all together', async t => {
  for (const [name, piece] of Object.entries(UNENDED)) {
    const { connect, service } = start(t, { limits: { heldBytesMax: 100_000 } })
    const client = connect()
    flood(client, 20, at => piece(stream(at)))
    await client.settled()
    const statuses = Array.from({ length: 20 }, (_, at) => client.hearing.status(stream(at)))
    t.strictSame(
      statuses.map(status => status === '8'),
      statuses.map((_, at) => at >= 9),
      name,
    )
    // Those that end make room.
    for (const open of service.opened) open.refuse({ code: 1, details: '' })
    client.say(piece(stream(20)), data(stream(20), Buffer.of(), FLAG.endStream))
    await client.settled()
    t.equal(client.hearing.status(stream(20)), name.includes('part') ? '13' : '0')
  }
})

t.test('messages to a call that takes none: the empty ones count, too', async t => {
  const { connect, service } = start(t, { limits: { heldBytesMax: 100_000 } })
  const client = connect()
  client.say(begin(1, '/echo'), begin(3, '/echo'))
  for (const open of service.opened) open.flow(false)
  const empty = Buffer.concat(Array.from({ length: 300 }, () => message('')))
  client.say(data(1, empty), data(3, empty))
  for (const open of service.opened) open.flow(true)
  await client.settled()
  t.equal(client.hearing.answer(3).data.length, 1500, 'and make room when they are taken')
  service.opened[0]!.flow(false)
  client.say(data(1, empty), data(1, empty), data(1, empty))
  t.strictSame(service.gone, [service.opened[0]])
  client.say(data(3, message('goes on')))
  await client.settled()
  t.equal(client.hearing.answer(3).data.length, 1500 + message('goes on').length)
})

t.test('a client that asks for much and leaves no room for it', async t => {
  const { connect, service } = start(t, { limits: { queuedBytesMax: 1_000_000 } })
  const client = connect()
  client.say(settings([SETTING.initialWindowSize, 0]))
  for (let at = 0; at < 50; at++) client.say(call(stream(at), '/many', '100000'))
  for (let at = 50; at < 100; at++) client.say(call(stream(at), '/many', '1000'))
  await client.settled()
  const refused = service.opened.filter(({ id }) => client.hearing.status(id) === '8')
  t.strictSame(
    refused.map(({ id }) => id),
    Array.from({ length: 41 }, (_, at) => stream(at + 9)),
  )
  t.strictSame(service.gone, refused, 'whoever works on them is told')
  client.say(windowUpdate(0, 10_000_000), settings([SETTING.initialWindowSize, 1_000_000]))
  const waiting = service.opened.filter(call => !refused.includes(call))
  await until('the others', () => waiting.every(({ id }) => client.hearing.status(id) === '0'))
  client.say(call(201, '/many', '500000'))
  await until('one more', () => client.hearing.status(201) === '0')
})

t.test('a client that takes a byte at a time does not hold up others', async t => {
  const client = start(t).connect()
  client.say(settings([SETTING.initialWindowSize, 0]), call(1, '/many', '100'))
  for (let at = 0; at < 105; at++) {
    client.say(windowUpdate(1, 1))
    await client.settled()
    t.equal(client.hearing.answer(1).data.length, at + 1)
  }
  t.equal(client.hearing.status(1), '0')
})

t.test('settings that change the window touch no call, however many are open', async t => {
  const { connect, service } = start(t)
  const client = connect()
  for (let at = 0; at < 100; at++) client.say(begin(stream(at), '/keep'))
  const before = service.opened.map(({ windowChange }) => windowChange)
  client.say(settings(...Array.from({ length: 2730 }, (_, at) => [SETTING.initialWindowSize, at] as const)))
  t.strictSame(
    service.opened.map(({ windowChange }) => windowChange),
    before,
  )
  client.say(settings([SETTING.initialWindowSize, 7]), call(201, '/one', 'more than seven'))
  await until('what fits', () => client.hearing.answer(201).data.length === 7)
  client.say(settings([SETTING.initialWindowSize, 100]))
  await until('the rest', () => client.hearing.status(201) === '0')
})

t.test('a table that the client makes smaller: heads do without it', async t => {
  for (const bytes of [0, 100, 4095, 4096, 100_000]) {
    const client = start(t).connect(HELLO_WIDE)
    client.say(call(1, '/one', 'x'), call(3, '/one', 'x'))
    client.say(settings([SETTING.headerTableSize, bytes]))
    client.say(call(5, '/one', 'x'), call(7, '/none', 'x'), call(9, '/one', 'x'))
    await client.settled()
    const statuses = [1, 3, 5, 7, 9].map(id => client.hearing.status(id))
    t.strictSame(statuses, ['0', '0', '0', '12', '0'], `${bytes} bytes`)
    const next = client.hearing.of(FRAME.headers).find(heard => heard.stream === 5)!
    t.equal(next.payload[0] === 0x20, bytes < 4096, 'the first one says that the table is empty')
  }
})
