import {
  LIMITS,
  rangeOp,
  replyOf,
  utf8,
  type ClientRequest,
  type ClientResult,
  type RangeOp,
} from '@kvorum/model'
import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, pairs, put } from './requests.js'
import { threeShards } from './threeShards.js'

/** More than a page. */
const KEYS = 140

function filled(cluster: MiniCluster): MiniNode {
  const node = leader(cluster)
  for (let at = 0; at < KEYS; at++) cluster.ask(node, put(`a${at}`, 'v'))
  cluster.run(1_000)
  node.storeDelay = 20
  return node
}

const youngest = (options: Partial<RangeOp> = {}, end = 'b'): ClientRequest => ({
  kind: 'read',
  serializable: false,
  op: rangeOp(
    { start: utf8('a'), end: utf8(end) },
    { target: 'create', order: 'descend', limit: 1, ...options },
  ),
})

/** Their results, and the most walks at one time. */
function finish(node: MiniNode, ids: readonly number[]): { results: ClientResult[]; walks: number } {
  let walks = 0
  node.cluster.until(() => {
    walks = Math.max(walks, node.state.storeReads.scanning.size)
    return ids.every(id => node.results.has(id))
  })
  return { results: ids.map(id => node.results.get(id)!), walks }
}

const told = (result: ClientResult): unknown => (result.ok ? replyOf(result.value) : result.error.code)
const untilWalking = ({ cluster, state }: MiniNode): unknown =>
  cluster.until(() => state.storeReads.scanning.size > 0)

const NO_LINES = { limits: { lineKeysMin: Infinity } }
const CLUSTERS = {
  'one shard': () => new MiniCluster({ ...NO_LINES, nodes: 1 }),
  'three shards': () => threeShards(NO_LINES),
}

for (const [name, create] of Object.entries(CLUSTERS)) {
  t.test(`${name}: reads of one line share a walk, and each gets what it would get alone`, async t => {
    const node = filled(create())
    const requests = [
      youngest({ revision: 1_000_000 }),
      youngest({ revision: 1_000_000 }),
      youngest({ revision: 50 }),
      youngest({}, 'a11'),
      ...Array.from({ length: 20 }, (_, at) => youngest({ maxCreate: 1 + 7 * at })),
      youngest({ order: 'ascend', target: 'mod', minMod: 9 }),
      youngest({ order: 'none' }),
      youngest({ limit: 5, keysOnly: true }),
    ]
    const alone = requests.map(request => told(node.cluster.ask(node, request)))
    const { results, walks } = finish(
      node,
      requests.map(request => node.request(request)),
    )
    t.strictSame(results.map(told), alone)
    t.equal(walks, 3, 'the older revision, the shorter range, and all others')
  })

  t.test(`${name}: a walk goes on for the others when the read that began it is cancelled`, async t => {
    const node = filled(create())
    const ids = [node.request(youngest()), node.request(youngest())]
    untilWalking(node)
    node.put({ kind: 'cancel', id: ids[0]! })
    const [first, second] = finish(node, ids).results
    t.equal(told(first!), 'canceled')
    t.match(pairs(second!), [/^a139=/])
    t.equal(node.state.storeReads.scanning.size + node.state.storeReads.walks.size, 0)
  })

  t.test(`${name}: a later read does not join a walk in progress`, async t => {
    const node = filled(create())
    node.storeDelay = 1_000
    const before = node.request(youngest())
    untilWalking(node)
    node.cluster.ask(node, put('a0', 'changed'))
    t.notOk(node.results.has(before))
    t.match(pairs(node.cluster.ask(node, youngest({ target: 'mod' }))), [/^a0=changed/])
  })
}

t.test('a walk serves a limited number of reads', async t => {
  const node = filled(new MiniCluster({ nodes: 1 }))
  const ids = Array.from({ length: LIMITS.sharedWalkReadsMax + 1 }, () => node.request(youngest()))
  t.equal(finish(node, ids).walks, 2)
})

t.test('once the line is indexed, nothing is walked', async t => {
  for (const cluster of [new MiniCluster(), threeShards()]) {
    const node = filled(cluster)
    for (let at = 0; at < 2; at++) cluster.ask(node, youngest())
    cluster.ask(node, put('a-new', 'v'))
    node.rowsScanned.clear()
    t.match(pairs(cluster.ask(node, youngest())), [/^a-new=/])
    t.same(
      [...node.rowsScanned.values()].filter(rows => rows > 0),
      [],
    )
  }
})
