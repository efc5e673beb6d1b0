import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { ByteBudget, type BudgetBounds, type Share } from '#src/edge/bursts/byteBudget.js'
import { until } from './harness.js'

const NEVER_MS = 1e9
const budgetWith = (bounds: Partial<BudgetBounds> = {}): ByteBudget =>
  new ByteBudget({ bytesMax: 40, connectionBytesMax: 1_000, slowMs: NEVER_MS, ...bounds })

const fill = (budget: ByteBudget, connection: object = {}): Share[] =>
  Array.from({ length: 4 }, () => budget.take(connection, 10)!)

t.test('connections take turns, and a newcomer does not pass them', async t => {
  const budget = budgetWith()
  const [first] = fill(budget)
  const connections = { a: {}, b: {}, c: {} }
  const granted: string[] = []
  for (const name of ['a', 'a', 'a', 'b', 'b', 'c'] as const) {
    const share = budget.wait(connections[name], 10, () => {
      granted.push(name)
      share.release()
    })
  }
  await nextRound()
  t.strictSame(granted, [])
  first!.release()
  t.equal(budget.take({}, 1), null)
  await nextRound()
  t.strictSame(granted, ['a'], 'a quarter of the budget in one round')
  await until(() => granted.length === 6, 'all grants')
  t.equal(granted.join(''), 'abcaba')
})

t.test('a share is given back once, and one that stops waiting is never granted', async t => {
  const budget = budgetWith()
  const [first] = fill(budget)
  budget.wait({}, 10, () => t.fail('granted')).release()
  first!.release()
  first!.release()
  first!.resize(10)
  await nextRound()
  t.ok(budget.take({}, 10))
  t.equal(budget.take({}, 10), null)
})

t.test('a share that shrinks makes room, and a huge one leaves some', async t => {
  const budget = budgetWith()
  t.ok(budget.take({}, 1e9))
  const shares = fill(budget)
  t.strictSame(shares.map(Boolean), [true, true, true, false])
  shares[0]!.resize(1)
  t.ok(budget.take({}, 10))
})

t.test('a slow client holds up only itself', async t => {
  const budget = budgetWith({ connectionBytesMax: 40, slowMs: 1 })
  const slow = {}
  const [first] = fill(budget, slow)
  const granted: string[] = []
  budget.wait(slow, 10, () => granted.push('slow'))
  budget.wait({}, 10, () => granted.push('other'))
  await until(() => granted.length > 0, 'a grant')
  await nextRound()
  t.strictSame(granted, ['other'])
  first!.release()
  await nextRound()
  t.strictSame(granted, ['other', 'slow'])
})
