import t from 'tap'
import { SECOND } from '@kvorum/sim'
import type { Strike } from '#src/plan/plan.js'
import { formatScenario, parseScenario, type Scenario } from '#src/shrink/scenario.js'
import { kindOfFailure, shrink, type Outcome } from '#src/shrink/shrink.js'

const crashAt = (second: number): Strike => ({
  at: second * SECOND,
  kind: 'crash',
  effects: [],
  random: [1, 2, -3, 4],
})

const WHOLE: Scenario = {
  seed: 1,
  profile: 'delays',
  draw: 12,
  virtualSeconds: 20.5,
  simplified: [],
  failure: 'I9: index 70',
  faults: Array.from({ length: 20 }, (_, second) => crashAt(second)),
}

/** I9 needs two of the crashes, and more than one client. With one of these crashes something else fails. */
function run({ faults, virtualSeconds, simplified }: Scenario): Outcome {
  const strikes = faults.filter(({ at }) => at <= virtualSeconds * SECOND)
  const needed = strikes.filter(({ at }) => at === 3 * SECOND || at === 11 * SECOND)
  const failure = [null, 'I1: term 2', `I9: index ${strikes.length}`][needed.length] ?? null
  return { failure: simplified.includes('one client') ? null : failure, time: 60 * SECOND, strikes }
}

t.test('only what the same failure needs is left', async t => {
  const { faults, virtualSeconds, simplified, failure } = shrink(WHOLE, { run, improved: () => undefined })
  t.strictSame([faults, virtualSeconds, failure], [[crashAt(3), crashAt(11)], 11, 'I9: index 2'])
  t.ok(simplified.includes('three clients at most'))
  t.notOk(simplified.includes('no manual moves'), 'there were none')
})

t.test('failures are told apart by what failed, not by their facts', async t => {
  const stuck = (what: string): string => kindOfFailure(`no progress: ${what}: seconds 30`)
  t.equal(stuck('fresh writes in group 1'), stuck('fresh writes in group 2'))
  t.not(stuck('fresh writes in group 1'), stuck('replicas converge'))
  t.not(kindOfFailure('the code threw: TypeError: one'), kindOfFailure('the code threw: TypeError: another'))
})

t.test('a scenario is read as it was written, and a wrong field is named', async t => {
  for (const scenario of [WHOLE, { ...WHOLE, faults: [] }])
    t.strictSame(parseScenario(formatScenario(scenario)), scenario)
  const wrong = { seed: -1, profile: 'x', draw: 0, virtualSeconds: '1', simplified: ['x'], faults: [null] }
  for (const [field, value] of Object.entries(wrong))
    t.throws(
      () => parseScenario(JSON.stringify({ ...WHOLE, [field]: value })),
      new RegExp(`"${field}" is missing`),
    )
  t.throws(() => parseScenario('null'), /"seed" is missing/)
})
