import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { LIMITS } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import t from 'tap'
import { Answers } from '#src/rpc/pipe/answers.js'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

t.test('answers that have been sent are not kept while others wait', async t => {
  const untaken: (() => void)[] = []
  const sent: number[] = []
  const answers = new Answers(
    {
      send: (response, taken) => {
        sent.push(...response.answers!.map(({ number }) => number))
        untaken.push(taken!)
      },
      end: () => undefined,
      flow: () => undefined,
    },
    () => undefined,
  )
  const responses: WeakRef<Uint8Array>[] = []
  const add = (): void => {
    const response = new Uint8Array(LIMITS.pipedMessageBytes)
    void answers.add(responses.push(new WeakRef(response)), response)
  }
  for (let i = 0; i < 10; i++) add()
  // The client asks for another answer for each one that it reads, so some are always waiting.
  for (let i = 0; i < 200; i++) {
    await nextTurn()
    untaken.shift()!()
    add()
  }
  await nextTurn()
  collectGarbage()
  t.ok(answers.waiting > 0)
  t.ok(responses.filter(each => each.deref() !== undefined).length <= 2 * answers.waiting)
  t.same(
    sent,
    Array.from({ length: responses.length - answers.waiting }, (_, at) => at + 1),
    'each once, in order',
  )
})

t.test('a large answer gets to its end while small ones keep the stream busy', async t => {
  const untaken: (() => void)[] = []
  const sent: pb.PipedAnswer[] = []
  const answers = new Answers(
    {
      send: (response, taken) => {
        sent.push(...response.answers!)
        untaken.push(taken!)
      },
      end: () => undefined,
      flow: () => undefined,
    },
    () => undefined,
  )
  let last = 1
  const addSmall = (): void => void answers.add(++last, new Uint8Array(LIMITS.pipedMessageBytes))
  const large = randomBytes(5 * LIMITS.pipedMessageBytes)
  for (let i = 0; i < 10; i++) addSmall()
  void answers.add(1, large)
  for (let i = 0; i < 100; i++) {
    await nextTurn()
    untaken.shift()!()
    addSmall()
  }
  const parts = sent.filter(({ number }) => number === 1)
  t.same(parts.at(-1), { number: 1 }, 'it has ended')
  t.ok(large.equals(Buffer.concat(parts.slice(0, -1).map(({ response }) => response))))
  t.ok(
    sent.every(({ number }, at) => number !== 1 || !sent[at + 1]?.more),
    'small ones leave between its parts',
  )
})

t.test('the stream is read again after a large answer has been given up', async t => {
  const untaken: (() => void)[] = []
  let isReading = true
  const answers = new Answers(
    {
      send: (_response, taken) => void untaken.push(taken!),
      end: () => undefined,
      flow: reading => void (isReading = reading),
    },
    () => undefined,
  )
  for (let number = 2; number < 10; number++)
    void answers.add(number, new Uint8Array(LIMITS.pipedMessageBytes))
  await nextTurn()
  void answers.add(1, new Uint8Array(LIMITS.pipedAnswersBytesUnread))
  await nextTurn()
  t.ok(isReading, 'the cancellation can still arrive')
  answers.drop(1)
  while (untaken.length > 0) {
    untaken.shift()!()
    await nextTurn()
  }
  t.equal(answers.waiting, 0)
  t.ok(isReading)
})
