import fc from 'fast-check'
import t from 'tap'
import { groupId, LIMITS } from '@kvorum/model'
import {
  accountEnd,
  accountWrite,
  noneAccounted,
  resolvedByNode,
  type Accounted,
} from '#src/revisions/accounted.js'
import type { Prepared } from '#src/revisions/prepared.js'

function afterWrites(stamps: readonly number[]): Accounted {
  const accounted = noneAccounted()
  for (const stamp of stamps) accountWrite(accounted, stamp)
  return accounted
}

t.test('A replica is resolved up to the next revision that its node has not applied', async t => {
  const stamps = fc.array(fc.integer({ min: 1, max: 40 }), { maxLength: 80, size: 'max' })
  const property = fc.property(stamps, fc.nat(41), (applied, resolved) => {
    let expected = resolved
    while (applied.includes(expected + 1)) expected++
    return resolvedByNode(afterWrites(applied), resolved) === expected
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 2_000 }))
})

t.test('Only the highest runs are remembered', async t => {
  const even = Array.from({ length: LIMITS.accountedMax + 1 }, (_, i) => 2 * (i + 1))
  const accounted = afterWrites(even)
  t.equal(accounted.runs.length, LIMITS.accountedMax)
  t.equal(resolvedByNode(accounted, 1), 1)
  t.equal(resolvedByNode(accounted, 3), 4)
})

t.test('A transaction counts once its participants and their heirs have ended it, in any order', async t => {
  const released = { participants: [groupId(1), groupId(2)] } as unknown as Prepared
  const outcome = { kind: 'commit', revision: 8, branches: [] } as const
  const heirsOf: Readonly<Record<number, number[]>> = { 1: [], 2: [3], 3: [4], 4: [] }
  const property = fc.property(fc.shuffledSubarray([1, 2, 3, 4]), order => {
    const accounted = noneAccounted()
    for (const group of order)
      accountEnd(accounted, groupId(group), { released, outcome, heirs: heirsOf[group]!.map(groupId) })
    return resolvedByNode(accounted, 7) === (order.length === 4 ? 8 : 7)
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 300 }))
})

t.test('The participants of a transaction are read once, not once for each of them', async t => {
  const groups = Array.from({ length: 200 }, (_, at) => groupId(at + 1))
  let reads = 0
  const participants = new Proxy(groups, {
    get: (target, name) => {
      reads++
      return Reflect.get(target, name) as unknown
    },
  })
  const released = { participants } as unknown as Prepared
  const outcome = { kind: 'commit', revision: 1, branches: [] } as const
  const accounted = noneAccounted()
  for (const group of groups) accountEnd(accounted, group, { released, outcome, heirs: [] })
  t.equal(resolvedByNode(accounted, 0), 1)
  t.ok(reads < 2 * groups.length, `${reads} reads`)
})
