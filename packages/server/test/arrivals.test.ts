import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { Arrivals } from '#src/edge/arrivals.js'

/** `rounds`: 'c' brings a connection. The result has '!' for each round after which requests are held back. */
async function held(rounds: string, roundMs: number): Promise<string> {
  let now = 0
  const arrivals = new Arrivals(() => now)
  let result = ''
  for (const round of rounds) {
    if (round === 'c') arrivals.accepted()
    now += roundMs
    await nextRound()
    result += arrivals.goFirst() ? '!' : '.'
  }
  return result
}

t.test('while connections wait at a busy member, they and the requests take turns', async t => {
  t.equal(await held('cccccccccccc--', 25), '...!!!!....!..')
})

t.test('requests are not held back for connections that do not have to wait', async t => {
  t.notMatch(await held('cc-cc-c-ccc-', 25), '!')
  t.notMatch(await held('c'.repeat(1_000), 0.25), '!')
})
