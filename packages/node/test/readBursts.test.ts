import { DEFERRED, groupId, pointRange, rangeOp, utf8, type ClientResult } from '@kvorum/model'
import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put } from './requests.js'
import { putOp, threeShards, write } from './threeShards.js'

/** Many reads of the state store arrive together. */

const limits = { scanningReadsMax: 4, largeReadsMax: 1, largeReadBytes: 1_000 }
/** More than a page. */
const KEYS = 140
const IDS = Array.from({ length: 20 }, (_, at) => 10_000 + at)

function filled(cluster: MiniCluster): MiniNode {
  const node = leader(cluster)
  for (let at = 0; at < KEYS; at++) cluster.ask(node, put(`a${at}`, 'v'.repeat(3_000)))
  cluster.ask(node, put('z', 'small'))
  cluster.run(1_000)
  node.storeDelay = 20
  return node
}

function ask(node: MiniNode, id: number, from: string, deferrable: boolean): void {
  const request = get({ start: utf8(from), end: null })
  node.put({ kind: 'request', id, request, deadline: node.cluster.now + 7_000, deferrable })
}

/** Their results, and the most reads that were scanning at one time. */
function finish(node: MiniNode, ids: readonly number[]): { results: ClientResult[]; scanning: number } {
  let scanning = 0
  node.cluster.until(() => {
    scanning = Math.max(scanning, node.state.storeReads.scanning.size)
    return ids.every(id => node.results.has(id))
  })
  node.cluster.run(100)
  return { results: ids.map(id => node.results.get(id)!), scanning }
}

const leftOver = ({ state: { storeReads, tasks } }: MiniNode): number =>
  storeReads.scanning.size + storeReads.waiting.length + storeReads.large.size + tasks.size

const CLUSTERS = {
  'one shard': () => new MiniCluster({ nodes: 1, limits }),
  'three shards': () => threeShards({ limits }),
}

for (const [name, create] of Object.entries(CLUSTERS)) {
  t.test(`${name}: reads that cannot be deferred take turns`, async t => {
    const node = filled(create())
    for (const id of IDS) ask(node, id, 'a', false)
    const { results, scanning } = finish(node, IDS)
    t.equal(scanning, limits.scanningReadsMax)
    t.ok(results.every(result => pairs(result).length === KEYS + 1))
    t.equal(leftOver(node), 0)
  })

  t.test(`${name}: large reads beyond the limit are deferred, and a small one is served`, async t => {
    const node = filled(create())
    for (const id of IDS) ask(node, id, id === IDS.at(-1) ? 'z' : 'a', true)
    const { results } = finish(node, IDS)
    t.equal(pairs(results.shift()!).length, KEYS + 1)
    t.match(pairs(results.pop()!), [/^z=small/])
    t.ok(results.every(result => result === DEFERRED))
    t.equal(leftOver(node), 0)
  })

  t.test(`${name}: cancelled reads leave nothing behind`, async t => {
    const node = filled(create())
    for (const id of IDS) ask(node, id, 'a', false)
    node.cluster.until(() => node.state.storeReads.waiting.length > 0)
    for (const id of IDS) node.put({ kind: 'cancel', id })
    t.ok(finish(node, IDS).results.every(result => !result.ok && result.error.code === 'canceled'))
    t.equal(leftOver(node), 0)
  })
}

/** `node` has no replica of the shard with the many keys. */
function apart(): { node: MiniNode; holder: MiniNode } {
  const cluster = threeShards({ replicas: 1, limits })
  const holder = filled(cluster)
  return { holder, node: cluster.nodes.find(({ state }) => !state.groups.has(groupId(1)))! }
}

for (const deferrable of [true, false])
  t.test(
    `reads that another member defers are deferred or sent again; deferrable: ${deferrable}`,
    async t => {
      const { node } = apart()
      for (const id of IDS) ask(node, id, 'a', deferrable)
      const sizes = finish(node, IDS).results.map(result => (result === DEFERRED ? 0 : pairs(result).length))
      t.strictSame(new Set(sizes), new Set(deferrable ? [0, KEYS + 1] : [KEYS + 1]))
    },
  )

t.test('a read whose large reply did not fit the queue is sent again', async t => {
  const { node, holder } = apart()
  let replies = 0
  node.cluster.isLost = (parcel, to) => {
    const isLarge = parcel.kind === 'reply' && parcel.result.ok && parcel.result.value.body.length > 100_000
    if (!isLarge || ++replies > 1) return false
    holder.put({ kind: 'dropped', node: to, parcels: [parcel] })
    return true
  }
  t.equal(pairs(node.cluster.ask(node, get({ start: utf8('a'), end: null }))).length, KEYS + 1)
  t.equal(replies, 2)
})

t.test('writes with large replies are applied over several turns, and do not time out meanwhile', async t => {
  const node = leader(new MiniCluster({ nodes: 1 }))
  node.cluster.ask(node, put('big', 'v'.repeat(1_000_000)))
  const success = [putOp('k'), rangeOp(pointRange(utf8('big')))]
  const ids = IDS.map(() => node.request(write({ kind: 'txn', compares: [], success, failure: [] }), 6))
  node.cluster.until(() => node.results.has(ids[0]!))
  t.ok(ids.filter(id => node.results.has(id)).length <= 4)
  t.ok(finish(node, ids).results.every(result => result.ok))
})
