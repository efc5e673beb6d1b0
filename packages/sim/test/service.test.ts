import t from 'tap'
import { Coverage, runSeed, type ProfileName } from '@kvorum/sim'

t.setTimeout(600_000)

/** Together they have one shard and four, cuts one way and both ways. */
const RUNS: readonly (readonly [ProfileName, readonly number[]])[] = [
  ['links', [2, 4]],
  ['blackouts', [4]],
  ['failovers', [1, 2]],
]

t.test('service is back within seconds: a link is cut, or members are killed', async t => {
  const kinds = ['read', 'write', 'transaction', 'lease', 'watch'].map(kind => `service ${kind}`)
  const coverage = new Coverage([...kinds, 'cut oneLink', 'cut oneWay', 'awake', 'failover'])
  for (const [profile, seeds] of RUNS) {
    for (const seed of seeds) {
      const report = runSeed(seed, { profile, virtualSeconds: 16 })
      t.equal(report.failure, null, `seed ${seed} of ${profile}`, { notes: report.notes })
      for (const [name, count] of Object.entries(report.coverage)) coverage.mark(name, count)
    }
  }
  t.same(coverage.missing(), [])
})
