import t from 'tap'
import { CODE, FLAG, FRAME, SETTING } from '#src/frames.js'
import { CALL_WINDOW, FIRST_WINDOW, pattern, start, until, type Client } from './rig.js'
import { begin, call, data, HELLO_WIDE, message, settings, windowUpdate } from './wire.js'

/** Flow control, in both directions. */

const received = (client: Client, stream: number): number => client.hearing.answer(stream).data.length

t.test('the server sends no more than the client has room for', async t => {
  const client = start(t).connect()
  client.say(settings([SETTING.initialWindowSize, 10]), call(1, '/many', '100'))
  const steps: readonly (readonly [string, Buffer, number])[] = [
    ['at first', Buffer.of(), 10],
    ['a little more', windowUpdate(1, 7), 17],
    ['room for another call', windowUpdate(0, 1000), 17],
    ['less for each call: what was sent counts', settings([SETTING.initialWindowSize, 0]), 17],
    ['not enough to make up for it', windowUpdate(1, 10), 17],
    ['one byte', windowUpdate(1, 1), 18],
    ['more for each call', settings([SETTING.initialWindowSize, 40]), 58],
    [
      'several changes at once',
      settings([SETTING.initialWindowSize, 0], [SETTING.initialWindowSize, 50]),
      68,
    ],
    ['enough', windowUpdate(1, 1000), 105],
  ]
  for (const [name, bytes, expected] of steps) {
    client.say(bytes)
    await client.settled()
    t.equal(received(client, 1), expected, name)
    t.equal(client.hearing.answer(1).ended, expected === 105)
  }
  t.strictSame(client.hearing.answer(1).data, message(pattern(100)))
})

t.test('the room of the connection is for all calls together', async t => {
  const client = start(t).connect()
  client.say(settings([SETTING.initialWindowSize, 1_000_000]))
  client.say(call(1, '/many', '60000'), call(3, '/many', '60000'), call(5, '/one', 'small'))
  await client.settled()
  t.equal(client.hearing.status(1), '0')
  const all = (): number => received(client, 1) + received(client, 3) + received(client, 5)
  t.equal(all(), 65_535)
  client.say(windowUpdate(0, 1000))
  await client.settled()
  t.equal(all(), 66_535)
  client.say(windowUpdate(0, 100_000))
  await client.settled()
  for (const stream of [3, 5]) t.equal(client.hearing.status(stream), '0')
  t.strictSame(client.hearing.answer(3).data, message(pattern(60_000)))
})

t.test('a client that reads slowly: little waits at its socket, and everything arrives', async t => {
  const { connect, server } = start(t)
  const client = connect(HELLO_WIDE)
  await client.settled()
  client.reads = false
  const streams = [1, 3, 5, 7]
  for (const stream of streams) client.say(call(stream, '/many', '3000000'))
  client.say(begin(9, '/echo'), data(9, message('beside them')))
  await client.rounds(20)
  t.ok(client.writableLength < 2 * 1024 * 1024, `${client.writableLength} bytes at its socket`)
  client.resumeReading()
  for (const stream of streams) {
    await until('the answers', () => client.hearing.status(stream) === '0')
    t.ok(client.hearing.answer(stream).data.equals(message(pattern(3_000_000))))
  }
  await until('the small one', () => received(client, 9) > 0)
  server.close()
})

t.test('a client may send a call only as much as the server takes', async t => {
  const { connect, service } = start(t)
  const client = connect()
  client.say(begin(1, '/keep'))
  const [open] = service.opened
  open!.flow(false)
  const piece = data(1, message(Buffer.alloc(16_379)))
  const pieces = Math.floor(FIRST_WINDOW / 16_384)
  for (let sent = 0; sent < pieces; sent++) client.say(piece)
  await client.settled()
  const updates = (): number =>
    client.hearing.of(FRAME.windowUpdate).filter(({ stream }) => stream === 1).length
  t.equal(updates(), 0, 'nothing is taken: there is no room for more')
  t.equal(service.messages.length, 0)
  open!.flow(true)
  await client.settled()
  t.equal(updates(), 1)
  t.equal(service.messages.length, pieces)
  open!.flow(false)
  for (let sent = 0; sent < CALL_WINDOW; sent += 16_384) client.say(piece)
  client.say(begin(3, '/one'), data(1, Buffer.of(0)))
  t.equal(service.gone[0], open, 'one byte more than is allowed')
  client.say(data(3, message('goes on'), FLAG.endStream))
  await client.settled()
  t.equal(client.hearing.answer(1).reset, CODE.flowControlError)
  t.equal(client.hearing.status(3), '0')
})

t.test('a large message is announced once, and can be held back without holding up others', async t => {
  const { connect, service } = start(t)
  const client = connect()
  const announced: number[] = []
  client.say(begin(1, '/one'), begin(3, '/one'))
  for (const open of service.opened)
    open.sink!.announced = length => {
      announced.push(length)
      open.flow(false)
    }
  const large = client.upload(1, pattern(2_000_000))
  await client.upload(3, pattern(FIRST_WINDOW))
  await client.settled()
  t.equal(service.opened[0]!.reader.held, FIRST_WINDOW)
  t.equal(service.messages.length, 1)
  service.opened[0]!.flow(true)
  await large
  await client.settled()
  t.ok(service.messages[1]!.equals(pattern(2_000_000)))
  t.strictSame(announced, [2_000_000])
})

t.test('what came while a call was paused comes in order, and then its end', async t => {
  const { connect, service } = start(t)
  const client = connect()
  client.say(begin(1, '/echo'))
  const [open] = service.opened
  open!.flow(false)
  const said = Array.from({ length: 3000 }, (_, at) => message(String(at)))
  client.say(...said.map(each => data(1, each)), data(1, Buffer.of(), FLAG.endStream))
  t.equal(service.messages.length + service.halfClosed.length, 0)
  open!.flow(true)
  await client.settled()
  t.strictSame(client.hearing.answer(1).data, Buffer.concat(said))
  t.equal(client.hearing.status(1), '0')
})

t.test('whoever writes when the last piece was taken does not write into it', async t => {
  const { connect, service } = start(t)
  const client = connect(HELLO_WIDE)
  client.say(begin(1, '/keep'))
  const [open] = service.opened
  // So many that each within the other would be too deep.
  const COUNT = 20_000
  let next = 0
  const write = (): void => {
    if (next === COUNT) open!.end()
    else open!.write(Buffer.from(`${next++}.`), write)
  }
  write()
  await until('all of them', () => client.hearing.status(1) === '0')
  const expected = Array.from({ length: COUNT }, (_, at) => message(`${at}.`))
  t.ok(client.hearing.answer(1).data.equals(Buffer.concat(expected)))
})

t.test('a message in parts, with empty ones, tells when it has been taken', async t => {
  const { connect, service } = start(t)
  const client = connect()
  client.say(settings([SETTING.initialWindowSize, 6]), begin(1, '/keep'))
  const [open] = service.opened
  const taken: string[] = []
  const EMPTY = Buffer.of()
  open!.begin(4)
  open!.writeParts([EMPTY, Buffer.from('ab'), EMPTY], () => taken.push('ab'))
  open!.writeParts([EMPTY], () => taken.push('nothing'))
  open!.writeParts([Buffer.from('cd')], () => taken.push('cd'))
  t.strictSame(taken, [])
  client.say(windowUpdate(1, 1))
  await client.settled()
  t.strictSame(taken, ['ab', 'nothing'])
  client.say(windowUpdate(1, 10))
  await client.settled()
  open!.writeParts([EMPTY], () => taken.push('nothing again'))
  t.strictSame(taken, ['ab', 'nothing', 'cd', 'nothing again'])
  t.strictSame(client.hearing.answer(1).data, message('abcd'))
})
