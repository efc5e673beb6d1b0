import fc from 'fast-check'
import t from 'tap'
import {
  afterStep,
  crowdIn,
  planBalance,
  planMerge,
  type BalanceCluster,
  type BalanceNode,
  type BalanceShard,
  type BalanceStep,
} from '@kvorum/placement'
import { converge, id, missing, node, plan, policy, shard } from './balanceCluster.js'

/** Nodes 1, 2, 3... in the zones that the letters name; '-' is none. */
const inZones = (letters: string, facts: Partial<BalanceNode> = {}): BalanceNode[] =>
  letters.split('').map((zone, at) => node(at + 1, { zone: zone === '-' ? '' : zone, ...facts }))

const zonesOf = ({ replicas }: BalanceShard, nodes: readonly BalanceNode[]): string[] =>
  replicas.map(on => nodes.find(each => each.node === on)!.zone)

/** Pairs of replicas that would be lost together. */
const pairsIn = (zones: readonly string[]): number =>
  zones.reduce((sum, zone, at) => sum + crowdIn(zone, zones.slice(0, at)), 0)

/** The fewest that there can be: one replica after the other goes where it meets the fewest. */
function fewestPairs(nodes: readonly BalanceNode[], replicas: number): number {
  const taken: string[] = []
  const left = nodes.map(({ zone }) => zone)
  for (; taken.length < replicas && left.length > 0;) {
    left.sort((a, b) => crowdIn(a, taken) - crowdIn(b, taken))
    taken.push(left.shift()!)
  }
  return pairsIn(taken)
}

t.test('a lost replica is rebuilt where the fewest others are', async t => {
  const nodes = inZones('aabbc').map(each => (each.node === id(5) ? { ...each, ...missing(1e6) } : each))
  const shards = [shard(1, [1, 3, 5]), shard(2, [1, 2, 3])]
  t.match(
    plan(nodes, shards).slice(0, 1),
    ['move 1 5>4 nodeDead'],
    'by what they carry, where zones are equal',
  )
  t.same(plan(inZones('aabbc'), [shard(1, [1, 3])]), ['move 1 ->5 tooFewReplicas'])
  const busy = [shard(1, [1, 2]), shard(2, [3, 5, 1]), shard(3, [3, 5, 1])]
  t.match(plan(inZones('aaaab'), busy).slice(0, 1), ['move 1 ->5 tooFewReplicas'], 'however much it carries')
})

t.test('a replica moves from a full zone to one with fewer, and the leader stays', async t => {
  t.same(plan(inZones('aabc'), [shard(1, [1, 2, 3])]), ['move 1 2>4 zonesUneven'])
  t.same(plan(inZones('aabc'), [shard(1, [1, 2, 3], { leader: id(2) })]), ['move 1 1>4 zonesUneven'])
  t.same(plan(inZones('aab'), [shard(1, [1, 2, 3])]), [], 'nowhere to go')
  t.same(plan(inZones('aabb'), [shard(1, [1, 2, 3])]), [], 'no better')
  t.same(plan(inZones('aab-'), [shard(1, [1, 2, 3])]), ['move 1 2>4 zonesUneven'], 'one in no zone is alone')
  t.same(plan(inZones('----'), [shard(1, [1, 2, 3])]), [])
  const full = inZones('aabc').map(each => (each.node === id(4) ? { ...each, full: true } : each))
  t.same(plan(full, [shard(1, [1, 2, 3])]), [], 'a full member gets nothing')
})

t.test('a spare replica goes from the fullest zone, or where nobody is there', async t => {
  t.same(plan(inZones('abbc'), [shard(1, [1, 2, 3, 4])]), ['move 1 2>- tooManyReplicas'])
  t.same(plan(inZones('abbc'), [shard(1, [1, 2, 3, 4], { leader: id(2) })]), ['move 1 3>- tooManyReplicas'])
  const away = inZones('abbc').map(each => (each.node === id(4) ? { ...each, ...missing(5) } : each))
  t.same(plan(away, [shard(1, [1, 2, 3, 4])]), ['move 1 4>- tooManyReplicas'])
})

t.test('evening out leaves the spread as it is', async t => {
  const shards = [1, 2, 3, 4].map(at => shard(at, [1, 2, 3], { leader: id(((at - 1) % 3) + 1) }))
  t.same(plan(inZones('abcc'), shards), ['move 1 3>4 replicasUneven'], 'only within the zone')
  t.same(plan(inZones('abcd'), shards).length, 1, 'or to a zone without one')
})

t.test('a zone that was away is filled again', async t => {
  const all = inZones('aabbcc')
  const shards = Array.from({ length: 6 }, (_, at) =>
    shard(at + 1, [1 + (at % 2), 3 + (at % 2), 5 + (at % 2)]),
  )
  const without = (ms: number): BalanceCluster => ({
    nodes: all.map(each => (each.zone === 'c' ? { ...each, ...missing(ms) } : each)),
    shards,
  })
  t.same(
    planBalance(without(299_999), policy).filter(({ kind }) => kind === 'move'),
    [],
    'not before its time',
  )
  const rebuilt = converge({ cluster: without(300_000), policy }, () => undefined)
  t.ok(rebuilt.shards.every(({ replicas }) => replicas.every(on => on < id(5))))
  const back = converge({ cluster: { nodes: all, shards: rebuilt.shards }, policy }, () => undefined)
  t.ok(back.shards.every(each => pairsIn(zonesOf(each, all)) === 0))
})

const drawn = fc
  .record({
    zones: fc.array(fc.constantFrom('a', 'a', 'a', 'b', 'b', 'c', 'c', 'd', ''), {
      minLength: 1,
      maxLength: 9,
    }),
    shards: fc.array(
      fc.record({ on: fc.array(fc.nat(8), { minLength: 1, maxLength: 5 }), bytes: fc.nat(1_000) }),
      {
        minLength: 1,
        maxLength: 12,
      },
    ),
    replicas: fc.integer({ min: 1, max: 5 }),
  })
  .map(({ zones, shards, replicas }) => ({
    policy: { ...policy, replicas },
    cluster: {
      nodes: zones.map((zone, at) => node(at + 1, { zone })),
      shards: shards.map(({ on, bytes }, at) =>
        shard(at + 1, [...new Set(on.map(each => 1 + (each % zones.length)))], { bytes }),
      ),
    },
  }))

/** Moves that spread out make the sum smaller, and no other move between members makes it larger. */
function checkSpread(nodes: readonly BalanceNode[], before: BalanceCluster, step: BalanceStep): void {
  const [was, is] = [before, afterStep(before, step)].map(({ shards }) =>
    pairsIn(
      zonesOf(
        shards.find(({ group }) => group === step.group)!,
        nodes,
      ),
    ),
  )
  if (step.reason === 'zonesUneven' && is! >= was!) throw new Error('it is no better')
  if (/^(replicas|bytes)Uneven$/.test(step.reason) && is! > was!) throw new Error('evening out made it worse')
}

t.test('whatever the zones: shards end in the best possible spread, and no move is taken back', async t => {
  fc.assert(
    fc.property(drawn, it => {
      const { nodes } = it.cluster
      const places = new Set<string>()
      const done = converge(it, (before, step) => {
        checkSpread(nodes, before, step)
        const after = afterStep(before, step)
        if (step.kind !== 'move') return
        const now = after.shards.map(({ replicas }) => replicas.join()).join(' ')
        if (places.has(now)) throw new Error('it was like that before')
        places.add(now)
      })
      const best = fewestPairs(nodes, it.policy.replicas)
      return done.shards.every(each => pairsIn(zonesOf(each, nodes)) === best)
    }),
    { numRuns: 500 },
  )
  t.pass('500 clusters')
})

t.test('of three zones or more each can be lost, and members carry alike', async t => {
  const equalZones = fc.record({
    zones: fc.integer({ min: 3, max: 5 }),
    size: fc.integer({ min: 1, max: 3 }),
    shards: fc.integer({ min: 1, max: 16 }),
    replicas: fc.constantFrom(3, 5),
  })
  fc.assert(
    fc.property(equalZones, ({ zones, size, shards, replicas }) => {
      const nodes = Array.from({ length: zones * size }, (_, at) => node(at + 1, { zone: `z${at % zones}` }))
      const cluster = { nodes, shards: Array.from({ length: shards }, (_, at) => shard(at + 1, [1, 2, 3])) }
      const done = converge({ cluster, policy: { ...policy, replicas } }, () => undefined)
      const held = nodes.map(each => done.shards.filter(({ replicas: on }) => on.includes(each.node)).length)
      if (Math.max(...held) - Math.min(...held) > 1) throw new Error(`uneven: ${held.join()}`)
      return done.shards.every(each => {
        const own = zonesOf(each, nodes)
        return own.every(lost => own.filter(zone => zone !== lost).length > own.length / 2)
      })
    }),
    { numRuns: 100 },
  )
  t.pass('100 clusters')
})

t.test('a move towards a merge is not taken back for the sake of zones', async t => {
  const nodes = inZones('cdababc')
  let cluster: BalanceCluster = { nodes, shards: [shard(1, [2, 3, 4, 6, 7]), shard(2, [1, 2, 3, 4, 5])] }
  const quiet = new Map(cluster.shards.map(({ group }) => [group, 1]))
  for (let moves = 0; moves < 2; moves++) {
    cluster = afterStep(cluster, planMerge(cluster, quiet, 10) as BalanceStep)
    t.equal(pairsIn(zonesOf(cluster.shards[1]!, nodes)), fewestPairs(nodes, 5))
  }
  t.equal(planMerge(cluster, quiet, 10)?.kind, 'merge')
})
