import t from 'tap'
import * as placement from '@kvorum/placement'
import { Random } from '@kvorum/sim'
import { configuration } from '#src/model/configuration.js'
import { essenceOf } from '#src/model/essence.js'
import { explore, Violated, type Step } from '#src/model/explore.js'
import { Interner } from '#src/model/interner.js'
import { transaction } from '#src/model/plans.js'
import { revisionModel } from '#src/model/revisionModel.js'
import type { World } from '#src/model/world.js'

const PLANS = [
  configuration('a coordinator dies', {
    transactions: [transaction(['a', 'x'])],
    coordinatorCrash: true,
    terms: [2, 1],
  }),
  configuration('a watcher', { writes: ['a', 'x'], watch: true }),
]

t.test('worlds with one essence lead to the same essences', async t => {
  for (const plan of PLANS) {
    const { initial, next, atEnd } = revisionModel(placement, plan)
    const interner = new Interner()
    const idOf = (world: World | Violated): number =>
      world instanceof Violated ? -1 : interner.id(essenceOf(plan, world))
    const futures = new Map<number, string>()
    const merged = { same: 0, different: 0 }
    const compare = (world: World): readonly Step<World>[] => {
      const steps = next(world)
      const future = [...new Set(steps.map(({ to }) => idOf(to)))].sort((a, b) => a - b).join()
      const known = futures.get(idOf(world))
      if (known === undefined) futures.set(idOf(world), future)
      else merged[known === future ? 'same' : 'different']++
      return steps
    }
    explore({ initial, atEnd, next: compare }, 2_000)
    t.equal(merged.different, 0, plan.name)
    t.ok(merged.same > 0, `${merged.same} worlds were compared`)
  }
})

function drawValue(random: Random, depth: number): unknown {
  if (depth === 0 || random.chance(0.2)) return random.pick([0, 1, '1', 'a', null, true])
  const items = Array.from({ length: random.int(0, 2) }, () => drawValue(random, depth - 1))
  return random.chance(0.5) ? items : Object.fromEntries(items.map(item => [random.pick(['a', 'b']), item]))
}

t.test('values have the same number exactly if they are equal, whatever they are compared with', async t => {
  const random = new Random(1)
  const interner = new Interner()
  const seen = { ids: new Set<number>(), texts: new Set<string>(), pairs: new Set<string>() }
  let last = { value: [] as unknown[], id: interner.id([]) }
  for (let i = 0; i < 20_000; i++) {
    const value = [0, 1].map(at => (random.chance(0.5) ? (last.value[at] ?? null) : drawValue(random, 3)))
    last = { value, id: interner.id(value, last) }
    seen.ids.add(last.id)
    seen.texts.add(JSON.stringify(value))
    seen.pairs.add(`${last.id} ${JSON.stringify(value)}`)
  }
  t.strictSame([seen.ids.size, seen.pairs.size], [seen.texts.size, seen.texts.size])
})
