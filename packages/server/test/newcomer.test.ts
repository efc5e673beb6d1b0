import t from 'tap'
import type { JoinAnswer } from '@kvorum/model'
import { untilTold } from '#src/node/newcomer.js'

const ADMITTED = { kind: 'member' } as JoinAnswer
const LATER: JoinAnswer = { kind: 'later' }
const REFUSED: JoinAnswer = { kind: 'refused', reason: 'unknown' }

const soon = (answer: JoinAnswer): Promise<JoinAnswer> =>
  new Promise(resolve => setImmediate(resolve, answer))

t.test('a newcomer that is admitted does not wait for a silent member', async t => {
  const silent = new Promise<JoinAnswer>(() => undefined)
  t.same(await untilTold([silent, Promise.resolve(REFUSED), soon(ADMITTED)]), [ADMITTED])
})

t.test('otherwise it hears all answers', async t => {
  t.same(await untilTold([Promise.resolve(REFUSED), soon(LATER)]), [REFUSED, LATER])
})
