import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import type { pb } from '@kvorum/protocol'
import { Inbox } from '#src/pipe/inbox.js'

const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at)
const answers = (from: number, to: number): pb.PipedAnswer[] =>
  numbers(from, to).map(number => ({ number }) as pb.PipedAnswer)

t.test('many answers are delivered over several rounds of the event loop, in order', async t => {
  const delivered: number[] = []
  const inbox = new Inbox(({ number }) => delivered.push(number))
  inbox.add(answers(0, 300))
  inbox.add(answers(300, 500))
  t.same(delivered, numbers(0, 128))
  await nextRound()
  t.same(delivered, numbers(0, 256))
  inbox.deliverAll()
  t.same(delivered, numbers(0, 500))
  await nextRound()
  inbox.add(answers(500, 502))
  t.same(delivered, numbers(0, 502), 'a few are delivered at once')
})
