import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { codec } from '@kvorum/protocol'
import { Outbox } from '#src/pipe/outbox.js'

const nextTick = (): Promise<void> => new Promise(resolve => process.nextTick(resolve))

t.test('calls from separate callbacks share one message per round of the event loop', async t => {
  const messages: number[][] = []
  const outbox = new Outbox(message =>
    messages.push(
      codec('kvorum.v1.PipeRequest')
        .decode(message)
        .calls.map(({ number }) => number),
    ),
  )
  const call = async (...numbers: number[]): Promise<void> => {
    for (const number of numbers) {
      outbox.add({
        number,
        method: 1,
        request: Buffer.of(),
        timeout_ms: 0,
        metadata: [],
        session: 0n,
        sequence: 0,
        acknowledged_below: 0,
      })
      await nextTick()
    }
  }
  await call(1, 2, 3)
  t.same(messages.splice(0), [[1]])
  await nextRound()
  await call(4, 5)
  await nextRound()
  t.same(messages.splice(0), [
    [2, 3],
    [4, 5],
  ])
  await nextRound()
  await call(6, 7)
  t.same(outbox.close(), new Set([7]))
  await nextRound()
  t.same(messages, [[6]], 'after a quiet round, a call leaves at once again')
})

t.test('calls that are canceled before they are sent take no room', async t => {
  const outbox = new Outbox(() => t.fail('nothing is left to send'))
  const request = Buffer.alloc(100_000)
  const rest = { method: 1, timeout_ms: 0, metadata: [], session: 0n, sequence: 0, acknowledged_below: 0 }
  for (let number = 1; number <= 100; number++) {
    outbox.add({ number, request, ...rest })
    outbox.cancel(number)
  }
  await nextRound()
  t.equal(outbox.totalBytes, 0)
  t.ok(outbox.hasRoom)
})
