import fc from 'fast-check'
import t from 'tap'
import { LIMITS } from '@kvorum/model'
import { NO_STAMPS, resolvedByStamps, stampApplied } from '#src/revisions/stampRuns.js'

t.test('A replica is resolved up to the next revision that its node has not applied', async t => {
  const stamps = fc.array(fc.integer({ min: 1, max: 40 }), { maxLength: 80, size: 'max' })
  const property = fc.property(stamps, fc.nat(41), (applied, resolved) => {
    const runs = applied.reduce(stampApplied, NO_STAMPS)
    let expected = resolved
    while (applied.includes(expected + 1)) expected++
    return resolvedByStamps(runs, resolved) === expected
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 2_000 }))
})

t.test('Only the highest runs are remembered', async t => {
  const even = Array.from({ length: LIMITS.stampRunsMax + 1 }, (_, i) => 2 * (i + 1))
  const runs = even.reduce(stampApplied, NO_STAMPS)
  t.equal(runs.length, LIMITS.stampRunsMax)
  t.equal(resolvedByStamps(runs, 1), 1)
  t.equal(resolvedByStamps(runs, 3), 4)
})
