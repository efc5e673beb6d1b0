import t from 'tap'
import * as placement from '@kvorum/placement'
import { tryCombination } from '#src/model/randomConfiguration.js'

t.test('random paths through random configurations violate nothing', async t => {
  const seeds = Array.from({ length: 300 }, (_, at) => at + 1)
  t.same(
    seeds.filter(seed => tryCombination(placement, seed).violation !== null),
    [],
  )
})

t.test('they find a bug that needs a revocation, a split and an attachment', async t => {
  t.match(tryCombination(placement, 29_114, 'homeNotFirst').violation?.what, 'it ends without the shard')
})
