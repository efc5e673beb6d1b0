import { PassThrough } from 'node:stream'
import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { Pacer, readPaced } from '#src/pacer.js'
import { until } from './rig.js'

/** A thousand sockets bring two chunks each in one round. Every chunk takes `ms`. */
function burst(ms: number): { sockets: PassThrough[]; heard: string[]; count: () => number } {
  let count = 0
  const pacer = new Pacer(() => count * ms)
  const sockets = Array.from({ length: 1_000 }, () => new PassThrough())
  const heard = sockets.map(() => '')
  sockets.forEach((socket, at) =>
    readPaced(socket, pacer, chunk => {
      count++
      heard[at] += chunk.toString()
    }),
  )
  for (const text of 'ab') for (const socket of sockets) socket.emit('data', Buffer.from(text))
  return { sockets, heard, count: () => count }
}

t.test('inputs that take little time are all handled at once', async t => {
  t.equal(burst(0.01).count(), 2_000)
})

t.test('while it is held, inputs wait; then they keep their order', async t => {
  let isHeld = true
  const [socket, heard] = [new PassThrough(), [] as string[]]
  readPaced(
    socket,
    new Pacer(
      () => 0,
      () => isHeld,
    ),
    chunk => heard.push(chunk.toString()),
  )
  socket.write('a')
  for (let round = 0; round < 5; round++) await nextRound()
  t.same(heard, [])
  isHeld = false
  socket.write('b')
  await until('both chunks', () => heard.length === 2)
  t.same(heard, ['a', 'b'])
})

t.test('a long burst is spread over rounds, and each socket keeps its order', async t => {
  const { sockets, heard, count } = burst(1)
  t.equal(count(), 56)
  t.ok(sockets.every(socket => socket.isPaused()))
  await nextRound()
  t.equal(count(), 82)
  for (const socket of sockets) socket.write('c')
  await until('all chunks', () => count() === 3_000)
  t.strictSame(new Set(heard), new Set(['abc']))
  t.notOk(sockets.some(socket => socket.isPaused()))
})
