import { once } from 'node:events'
import { createServer } from 'node:http'
import fc from 'fast-check'
import t from 'tap'
import { LIMITS } from '@kvorum/model'
import { Link, type LineEvents } from '#src/connectionThread/link.js'
import type { Order } from '#src/connectionThread/messages.js'
import { ThreadSocket } from '#src/connectionThread/threadSocket.js'
import { configOf } from './harness.js'

const WINDOW = LIMITS.threadWindowBytes

/** Both sides of a link in one thread. Nothing arrives before `deliver`, which returns the number of batches. */
function linkPair(): { near: Link<Order>; far: Link<Order>; deliver: () => number } {
  const steps: (() => void)[] = []
  let batches = 0
  const side = (other: () => Link<Order>): Link<Order> =>
    new Link<Order>(
      {
        postMessage: batch => {
          batches++
          steps.push(() => other().receive(batch as ArrayBuffer))
        },
      },
      flush => steps.push(flush),
    )
  const near: Link<Order> = side(() => far)
  const far: Link<Order> = side(() => near)
  const deliver = (): number => {
    while (steps.length > 0) steps.shift()!()
    const delivered = batches
    batches = 0
    return delivered
  }
  return { near, far, deliver }
}

function recorder(): LineEvents & { readonly chunks: Buffer[]; readonly signals: string[] } {
  const chunks: Buffer[] = []
  const signals: string[] = []
  return {
    chunks,
    signals,
    data: bytes => chunks.push(bytes),
    room: () => signals.push('room'),
    ended: () => signals.push('ended'),
    finished: () => signals.push('finished'),
    closed: () => signals.push('closed'),
  }
}

function socketPair() {
  const { near, far, deliver } = linkPair()
  const remote = { remoteAddress: '127.0.0.1', remotePort: 1, encrypted: false, certificateName: null }
  const socket = new ThreadSocket(near, { id: 1, protocol: 'http', ...remote })
  const heard = recorder()
  const settle = async (): Promise<void> => {
    do await new Promise(resolve => setImmediate(resolve))
    while (deliver() > 0)
  }
  return { socket, line: far.open(1, heard), heard, settle }
}

t.test('every connection gets its own bytes in order, wherever batches end', async t => {
  const ids = [1, 2, 2 ** 40]
  const bytes = fc.oneof(fc.nat(30), fc.integer({ min: 65_480, max: 65_540 }), fc.nat(200_000))
  const writes = fc.array(fc.record({ line: fc.nat(2), bytes, delivers: fc.boolean() }), { maxLength: 20 })
  const property = fc.property(writes, list => {
    const { near, far, deliver } = linkPair()
    const lines = ids.map(id => ({
      line: near.open(id, recorder()),
      heard: recorder(),
      sent: [] as Buffer[],
    }))
    for (const [at, id] of ids.entries()) far.open(id, lines[at]!.heard)
    for (const [at, write] of list.entries()) {
      const { line, sent } = lines[write.line]!
      sent.push(Buffer.alloc(write.bytes, `write ${at} `))
      line.send(sent.at(-1)!)
      if (write.delivers) deliver()
    }
    for (const { line } of lines) line.end()
    deliver()
    return lines.every(
      ({ heard, sent }) =>
        Buffer.concat(heard.chunks).equals(Buffer.concat(sent)) && heard.signals.join() === 'ended',
    )
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 200 }))
})

t.test('a hundred connections share one message, and writes in a row become one', async t => {
  const { near, far, deliver } = linkPair()
  const heard = recorder()
  for (let id = 1; id <= 100; id++) {
    far.open(id, heard)
    const line = near.open(id, recorder())
    for (const part of ['head ', 'body']) line.send(Buffer.from(part))
  }
  t.equal(deliver(), 1)
  t.strictSame(heard.chunks.map(String), Array(100).fill('head body'))
})

t.test('a client that does not read holds up the writer, until it reads', async t => {
  const { socket, line, heard, settle } = socketPair()
  for (let count = 0; count < 4; count++) socket.write(Buffer.alloc(WINDOW / 2))
  await settle()
  t.equal(Buffer.concat(heard.chunks).length, WINDOW)
  t.ok(socket.writableNeedDrain)
  line.took(WINDOW)
  await settle()
  t.equal(Buffer.concat(heard.chunks).length, 2 * WINDOW)
  line.took(WINDOW)
  await settle()
  t.equal(socket.writableLength, 0)
})

t.test('a server that does not read holds up the client, and keeps no batch in memory', async t => {
  const { socket, line, heard, settle } = socketPair()
  line.send(Buffer.alloc(WINDOW))
  await settle()
  t.ok(line.isFull)
  const chunks: Buffer[] = []
  socket.on('data', (chunk: Buffer) => chunks.push(chunk))
  await settle()
  t.strictSame(heard.signals, ['room'])
  t.equal(Buffer.concat(chunks).length, WINDOW)
  t.ok(chunks.every(chunk => chunk.buffer.byteLength === chunk.length))
})

t.test('a connection that has ended is not cut before its last answer has left', async t => {
  const { socket, line, heard, settle } = socketPair()
  socket.write('answer')
  socket.destroySoon()
  await settle()
  t.strictSame(heard.signals, ['ended'])
  line.finish()
  await settle()
  t.strictSame(heard.signals, ['ended', 'closed'])
})

t.test('a request that comes in one batch with the end of its connection is answered', async t => {
  const { socket, line, heard, settle } = socketPair()
  const server = createServer((_request, response) => {
    queueMicrotask(() => setImmediate(() => response.end('answer')))
  })
  server.emit('connection', socket)
  await settle()
  line.send(Buffer.from('GET / HTTP/1.1\r\nhost: x\r\n\r\n'))
  line.end()
  while (!heard.signals.includes('ended')) await settle()
  t.match(Buffer.concat(heard.chunks).toString(), /^HTTP\/1\.1 200 .*answer$/s)
  socket.destroy()
})

t.test('when the client has gone, a write that waited is called back', async t => {
  const { socket, line, settle } = socketPair()
  const written = new Promise(resolve => socket.write(Buffer.alloc(WINDOW), resolve))
  const closed = once(socket, 'close')
  line.close()
  await settle()
  await t.resolves(Promise.all([written, closed]))
})

t.test('the library for gRPC needs real sockets', async t => {
  t.throws(() => configOf('--connection-thread', '--grpc-transport=grpc-js'), /leave out one of them/)
})
