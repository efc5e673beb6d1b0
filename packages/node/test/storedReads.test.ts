import { pointRange, utf8 } from '@kvorum/model'
import t from 'tap'
import { answersOf, joinFetches } from '#src/driver/jointFetch.js'
import type { FetchOrder } from '#src/state/types.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put } from './requests.js'

/** Reads of single keys that are not in memory. */

const read = (key: string) => get(pointRange(utf8(key)), true)

const isFlushed = ({ state: { overlay } }: MiniNode): boolean =>
  overlay.activeBytes + overlay.frozenBytes === 0

/** The key `k` is in the state store, and the row cache has forgotten it. */
function withStoredKey(): { cluster: MiniCluster; node: MiniNode } {
  const cluster = new MiniCluster({ nodes: 1 })
  const node = leader(cluster)
  cluster.ask(node, put('k', 'old'))
  cluster.until(() => isFlushed(node))
  node.restart()
  leader(cluster)
  cluster.run(1_000)
  cluster.until(() => isFlushed(node))
  return { cluster, node }
}

t.test('a key is fetched once, and so is the news that there is none', async t => {
  const { cluster, node } = withStoredKey()
  for (const [key, expected] of [
    ['k', ['k=old@2']],
    ['none', []],
  ] as const) {
    node.storeDelay = 50
    const first = node.request(read(key))
    cluster.run(10)
    t.notOk(node.results.has(first), 'it waits for the store')
    cluster.until(() => node.results.has(first))
    t.strictSame(pairs(node.results.get(first)!), expected)
    node.storeDelay = 100_000
    t.strictSame(pairs(cluster.ask(node, read(key))), expected)
  }
})

t.test('a slow fetch answers as of its moment, and does not bring its row back', async t => {
  const { cluster, node } = withStoredKey()
  node.storeDelay = 4_000
  const slow = node.request(read('k'))
  cluster.run(2)
  node.storeDelay = 1
  cluster.ask(node, put('k', 'new'))
  cluster.until(() => isFlushed(node))
  t.notOk(node.results.has(slow), 'the put has passed it, and left the layers')
  cluster.until(() => node.results.has(slow))
  t.match(node.results.get(slow), { value: { header: { revision: 2 } } })
  t.strictSame(pairs(node.results.get(slow)!), ['k=old@2'])
  t.strictSame(pairs(cluster.ask(node, read('k'))), ['k=new@3'])
})

t.test('many fetches of single rows become one, and each gets its own rows', async t => {
  const order = (id: number, view: number | null = null): FetchOrder => ({
    id,
    view,
    need: { gets: Array.from({ length: id % 3 }, (_, at) => utf8(`${id}/${at}`)), scans: [] },
  })
  const scan = { gte: utf8('a'), lt: utf8('b'), reverse: false, values: true, rowsMax: 1, bytesMax: 1 }
  const others = [order(100, 7), { id: 101, view: null, need: { gets: [], scans: [scan] } }]
  const single = Array.from({ length: 30 }, (_, id) => order(id))
  const { joint, alone } = joinFetches([others[0]!, ...single, others[1]!])
  t.strictSame(alone, others)
  t.strictSame(
    answersOf(joint!, { values: joint!.need.gets, pages: [] }),
    single.map(({ id, need }) => ({ kind: 'fetched', id, answer: { values: need.gets, pages: [] } })),
  )
  t.strictSame(
    joinFetches(single.slice(0, 5)),
    { joint: null, alone: single.slice(0, 5) },
    'a few stay apart',
  )
})

t.test('a row that many want is fetched once', async t => {
  const keys = Array.from({ length: 30 }, (_, at) => utf8(`${at % 2}`))
  const { joint } = joinFetches(keys.map((key, id) => ({ id, view: null, need: { gets: [key], scans: [] } })))
  t.strictSame(joint!.need.gets, keys.slice(0, 2))
  t.strictSame(
    answersOf(joint!, { values: joint!.need.gets, pages: [] }),
    keys.map((key, id) => ({ kind: 'fetched', id, answer: { values: [key], pages: [] } })),
  )
})
