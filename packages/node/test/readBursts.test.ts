import { DEFERRED, utf8, type ClientResult } from '@kvorum/model'
import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put } from './requests.js'
import { threeShards } from './threeShards.js'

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
