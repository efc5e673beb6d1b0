import fc from 'fast-check'
import t from 'tap'
import {
  NO_WEIGHT,
  planMerge,
  weightAfter,
  weightMoved,
  type BalanceCluster,
  type BalanceShard,
} from '@kvorum/placement'
import { converge, id, node, plan, policy, shard } from './balanceCluster.js'

const three = [node(1), node(2), node(3)]

/** Shards on all three nodes; each list has the weights of those that one node leads. */
function ledBy(weights: readonly (readonly number[])[], facts: Partial<BalanceShard> = {}): BalanceShard[] {
  let group = 0
  return weights.flatMap((led, at) =>
    led.map(weight => shard(++group, [1, 2, 3], { leader: id(at + 1), weight, ...facts })),
  )
}

const weightsOn = ({ nodes, shards }: BalanceCluster): number[] =>
  nodes.map(each =>
    shards.reduce((sum, { replicas, weight }) => sum + (replicas.includes(each.node) ? weight : 0), 0),
  )

t.test('the leaders of busy shards are spread, and the numbers of leaders stay even', async t => {
  t.same(plan(three, ledBy([[4, 4], [0], [0]])), ['transfer 1 1>2 requestsUneven'])
  t.same(
    plan(
      three,
      ledBy([
        [4, 4],
        [2, 0],
        [2, 2],
      ]),
    ),
    ['transfer 1 1>2 requestsUneven', 'transfer 3 2>1 leadersUneven'],
    'a lighter one comes back',
  )
  t.same(plan(three, ledBy([[0, 4, 4], [0], [4]])), ['transfer 2 1>2 leadersUneven'], 'a busy one goes first')
})

t.test('no leader is transferred for little or no relief', async t => {
  t.same(plan(three, ledBy([[16, 0], [0], [0]])), [], 'it would only overload another node')
  t.same(plan(three, ledBy([[4, 4], [4], [4]])), [], 'as even as can be')
  t.same(plan(three, ledBy([[0.5, 0.25], [0], [0]])), [], 'together they are not busy')
  t.same(
    plan(
      three,
      ledBy([
        [4, 4, 2],
        [4, 2, 1],
        [4, 2, 2],
      ]),
    ),
    [],
    'nearly even',
  )
  t.same(plan(three, ledBy([[4, 4], [0], [0]], { held: true })), [], 'placed by hand')
})

t.test('the halves of a hot shard end up on different members', async t => {
  const nodes = [1, 2, 3, 4, 5, 6].map(at => node(at))
  const hot = [1, 2].map(group => shard(group, [1, 2, 3], { weight: 8 }))
  const quiet = [3, 4].map(group => shard(group, [4, 5, 6]))
  const done = converge({ cluster: { nodes, shards: [...hot, ...quiet] }, policy }, () => undefined)
  t.same(weightsOn(done), [8, 8, 8, 8, 8, 8])
  for (const each of nodes)
    t.equal(done.shards.filter(({ replicas }) => replicas.includes(each.node)).length, 2)
})

t.test(
  'whatever the weights, sizes and zones: it ends, and with as even numbers as without weights',
  async t => {
    const drawn = fc.record({
      zones: fc.array(fc.constantFrom('', 'a', 'b', 'c'), { minLength: 3, maxLength: 7 }),
      zoned: fc.boolean(),
      replicas: fc.integer({ min: 1, max: 3 }),
      shards: fc.array(
        fc.record({
          first: fc.nat(6),
          bytes: fc.nat(1_000),
          weight: fc.constantFrom(0, 0, 0.25, 0.5, 1, 2, 4, 8, 32),
        }),
        { minLength: 2, maxLength: 16 },
      ),
    })
    fc.assert(
      fc.property(drawn, ({ zones, zoned, replicas, shards }) => {
        const nodes = zones.map((zone, at) => node(at + 1, { zone: zoned ? zone : '' }))
        const placesFrom = (first: number): number[] =>
          Array.from({ length: replicas }, (_, at) => 1 + ((first + at) % nodes.length))
        const cluster = {
          nodes,
          shards: shards.map(({ first, ...facts }, at) => shard(at + 1, placesFrom(first), facts)),
        }
        const done = converge({ cluster, policy: { ...policy, replicas } }, () => undefined)
        const held = nodes.map(
          each => done.shards.filter(({ replicas }) => replicas.includes(each.node)).length,
        )
        return zoned || Math.max(...held) - Math.min(...held) <= 1
      }),
      { numRuns: 300, seed: 18 },
    )
    t.pass('300 clusters')
  },
)

t.test('a weight follows a lasting load, and nothing else', async t => {
  /** One report every five seconds. */
  const unitsAfter = (...reports: number[][]): number =>
    reports.flat().reduce((weight, busy, at) => weightAfter(weight, busy, at * 5_000, 60_000), NO_WEIGHT)
      .units
  const times = (count: number, busy: number): number[] => Array.from({ length: count }, () => busy)
  t.equal(unitsAfter(times(12, 5)), 0, 'not yet')
  t.equal(unitsAfter(times(13, 5)), 4)
  t.equal(unitsAfter(times(12, 50), [0], times(12, 50)), 0, 'bursts')
  t.equal(unitsAfter(times(13, 5), [0.2], times(5, 5)), 4, 'a new leader has counted only a part')
  t.equal(unitsAfter(times(13, 4.1), times(30, 3.9)), 4, 'on a border')
  t.equal(unitsAfter(times(13, 5), times(13, 20)), 16)
  t.equal(unitsAfter(times(13, 5), times(13, 0.6)), 0.5, 'a piece of a hot range')
  t.equal(unitsAfter(times(13, 5), times(13, 0.2)), 0)
})

t.test('a weight does not fall because the shard has moved', async t => {
  const moved = weightMoved({ ...NO_WEIGHT, units: 4 }, 0)
  /** One report every minute. */
  const unitsAfter = (...reports: number[]): number =>
    reports.reduce((weight, busy, at) => weightAfter(weight, busy, at * 60_000, 60_000), moved).units
  t.equal(unitsAfter(5, 0, 0, 0), 4)
  t.equal(unitsAfter(5, 5, 0, 0), 0, 'it was busy in its new place, too')
  t.equal(unitsAfter(20, 20), 16, 'it may rise')
  t.equal(unitsAfter(...Array.from({ length: 25 * 60 }, () => 0)), 0, 'not for ever')
})

t.test('the replica of a leader that was placed by hand stays', async t => {
  const onFirst = (weight: number): BalanceShard[] => [
    shard(1, [1], { weight, held: true }),
    shard(2, [1], { weight }),
  ]
  t.same(plan([node(1), node(2)], onFirst(0), { replicas: 1 }), ['move 2 1>2 replicasUneven'])
  t.same(plan([node(1), node(2)], [...onFirst(4), shard(3, [2])], { replicas: 1 }), [
    'move 2 1>2 requestsUneven',
  ])
  const shards = [shard(1, [1]), shard(2, [2], { held: true })]
  t.equal(planMerge({ nodes: three, shards }, new Map(shards.map(({ group }) => [group, 1])), 10), null)
  t.same(
    plan([node(1, { draining: true }), node(2)], [shard(1, [1], { held: true })], { replicas: 1 }),
    ['move 1 1>2 nodeDraining'],
    'unless its node leaves',
  )
})

t.test('a slow member gets no busy replica to relieve another', async t => {
  const shards = [shard(1, [1], { weight: 4 }), shard(2, [1], { weight: 4 }), shard(3, [2])]
  t.same(plan([node(1), node(2, { slow: true })], shards, { replicas: 1 }), [])
})

t.test('a plan transfers a leadership once, to where it ends up', async t => {
  const nodes = [node(1, { draining: true }), node(2), node(3)]
  t.same(plan(nodes, ledBy([[4, 8], [], [2, 0]]), { transfersMax: 16 }), [
    'transfer 1 1>3 nodeDraining',
    'transfer 2 1>2 nodeDraining',
    'transfer 4 3>2 leadersUneven',
  ])
})
