import t from 'tap'
import { createLeaseIds } from '#src/edge/leaseIds.js'

const idsFrom = (...draws: string[]): bigint[] => {
  const next = createLeaseIds(() => Buffer.from(draws.shift()!, 'hex'))
  return Array.from({ length: draws.length }, next)
}

t.test('ids grow by a random step, and at least by one', async t => {
  t.same(idsFrom('0000000000000100', '00000000', 'ffffffff'), [0x101n, 0x1_0000_0101n])
})

t.test('ids are positive in 64 bits with a sign, and never 0', async t => {
  t.same(idsFrom('fffffffffffffffe', '00000000', '00000000', '00000000'), [2n ** 63n - 1n, 1n, 2n])
})
