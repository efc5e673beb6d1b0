import t from 'tap'
import { LIMITS, pointRange, prefixRange, utf8, type WatchCreate } from '@kvorum/model'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { put } from './requests.js'
import { puts, revisionOf, threeShards, write } from './threeShards.js'
import { seen, told, watch } from './watching.js'

const IDS = Array.from({ length: 100 }, (_, at) => at + 1)
const keyOf = (id: number): string => `${'akz'[id % 3]!}${id}`
const own = (id: number): Partial<WatchCreate> => ({ range: pointRange(utf8(keyOf(id))), startRevision: 1 })

/** Writes every key so many times. Returns what the watcher of each must see. */
function fill(node: MiniNode, rounds: number): string[][] {
  const wanted = IDS.map((): string[] => [])
  for (let round = 0; round < rounds; round++) {
    const calls = IDS.map(id => node.request(put(keyOf(id), `${round}`)))
    node.cluster.until(() => calls.every(call => node.results.has(call)))
    for (const [at, call] of calls.entries())
      wanted[at]!.push(`${revisionOf(node.results.get(call)!)} ${keyOf(at + 1)}=${round}`)
  }
  node.cluster.run(1_000)
  return wanted
}

const rowsScanned = ({ nodes }: MiniCluster): number =>
  nodes.flatMap(node => [...node.rowsScanned.values()]).reduce((sum, rows) => sum + rows, 0)

const single = (options: MiniOptions = {}): MiniNode => new MiniCluster({ nodes: 1, ...options }).nodes[0]!

const CLUSTERS = {
  'one shard': () => new MiniCluster(),
  'three shards': () => threeShards(),
  'shards on other members': () => threeShards({ replicas: 1 }),
}

for (const [name, start] of Object.entries(CLUSTERS))
  t.test(`${name}: watchers that resume together share their reads of the history`, async t => {
    const cluster = start()
    const node = cluster.nodes[0]!
    const wanted = fill(node, 5).map((events, at) => events.slice(at % 4))
    const before = rowsScanned(cluster)
    for (const id of IDS)
      watch(node, id, { ...own(id), startRevision: parseInt(wanted[id - 1]![0]!), prevKv: id % 2 === 0 })
    cluster.run(500)
    t.same(
      IDS.map(id => seen(node, id)),
      wanted,
    )
    const rows = rowsScanned(cluster) - before
    t.ok(rows < 10 * 500, `${rows} rows read of a history of 500`)
    const hasPrev = (id: number): boolean =>
      told(node, id).some(response => response.kind === 'events' && response.events[0]!.prev !== null)
    t.same(
      IDS.filter(hasPrev),
      IDS.filter(id => id % 2 === 0),
    )
  })

t.test('a watcher that is a little behind does not wait for those that are far behind', async t => {
  const node = single({ limits: { recentEventsBytesMax: 1 } })
  const wanted = fill(node, 30)
  for (const id of IDS.slice(1)) watch(node, id, own(id))
  node.cluster.run(2)
  watch(node, 1, { ...own(1), startRevision: parseInt(wanted[0]!.at(-1)!) })
  node.cluster.until(() => seen(node, 1).length === 1)
  t.same(seen(node, 2), [])
})

t.test('newcomers at both ends of the history do not hold up a watcher in the middle', async t => {
  const node = single({ limits: { recentEventsBytesMax: 1 } })
  const wanted = fill(node, 35)
  for (const id of IDS) watch(node, id, own(id))
  for (let id = 1_000; id < 1_400 && seen(node, 1).length < 35; id++) {
    watch(node, id, own(id))
    watch(node, id + 1_000, { ...own(id), startRevision: 3_500 })
    node.cluster.run(1)
  }
  t.same(seen(node, 1), wanted[0])
})

t.test('a revision that is too large to share ends no watch', async t => {
  const node = single({ limits: { watchQueueBytesMax: 5_000, recentEventsBytesMax: 1 } })
  revisionOf(node.cluster.ask(node, put('m', 'x'.repeat(10_000))))
  const wanted = fill(node, 2)
  for (const id of IDS) watch(node, id, own(id))
  node.cluster.run(200)
  t.same(
    IDS.map(id => seen(node, id)),
    wanted,
  )
})

t.test('many events for many watchers are spread over several turns', async t => {
  const node = single()
  // Recent events are kept in memory only while somebody watches.
  watch(node, 1_000)
  node.cluster.run(1_000)
  fill(node, 2)
  node.watched.length = 0
  for (const id of IDS) watch(node, id, { startRevision: 2 })
  node.cluster.run(1)
  t.ok(node.watched.length > IDS.length && node.watched.length < 2 * LIMITS.catchUpResponsesMax)
  node.cluster.run(5)
  t.ok(IDS.every(id => seen(node, id).length === 200))
})

const MANY = prefixRange(utf8('m/'))

/** Writes so many hundred keys. Returns a function that deletes them in one revision, and counts the rows read after that. */
function manyKeys(node: MiniNode, hundreds: number): (afterTurn?: () => void) => number {
  const { cluster } = node
  for (let at = 0; at < hundreds; at++) revisionOf(cluster.ask(node, puts(...IDS.map(id => `m/${at}/${id}`))))
  cluster.run(1_000)
  return afterTurn => {
    const before = rowsScanned(cluster)
    node.request(write({ kind: 'delete', range: MANY, prevKv: false }))
    for (let ms = 0; ms < 1_000; ms++) {
      cluster.run(1)
      afterTurn?.()
    }
    return rowsScanned(cluster) - before
  }
}

t.test('a revision that is too large for the usual page is not read once for each watcher', async t => {
  const node = single({ limits: { watchQueueBytesMax: 50_000, recentEventsBytesMax: 1 } })
  const deleteAll = manyKeys(node, 20)
  // Half of them watch other keys, on both sides.
  const rangeOf = (id: number) =>
    id % 2 === 0 ? MANY : prefixRange(utf8(`${id % 4 === 1 ? 'a' : 'z'}${id}/`))
  for (const id of IDS) watch(node, id, { range: rangeOf(id), prevKv: id % 3 === 0 })
  node.cluster.run(10)
  const rows = deleteAll()
  t.ok(rows < 10 * 2_000, `${rows} rows read for 2,000 keys`)
  const prevsOf = (id: number): number =>
    told(node, id).flatMap(each =>
      each.kind === 'events' ? each.events.filter(({ prev }) => prev !== null) : [],
    ).length
  t.same(
    IDS.map(id => [seen(node, id).length, prevsOf(id)]),
    IDS.map(id => [id % 2 === 0 ? 2_000 : 0, id % 6 === 0 ? 2_000 : 0]),
  )
})

t.test(
  'one large response for each of many watchers is spread over several turns, and read once',
  async t => {
    const node = single({ limits: { recentEventsBytesMax: 1 } })
    const deleteAll = manyKeys(node, 30)
    for (const id of IDS) watch(node, id, { range: MANY })
    node.cluster.run(10)
    let sent = 0
    let most = 0
    const rows = deleteAll(() => {
      most = Math.max(most, node.state.counters.watchEvents - sent)
      sent = node.state.counters.watchEvents
    })
    t.ok(most < 3 * LIMITS.catchUpEventsMax, `${most} events in one turn`)
    t.ok(rows < 4 * 3_000, `${rows} rows read for 3,000 keys`)
    t.ok(IDS.every(id => seen(node, id).length === 3_000))
  },
)
