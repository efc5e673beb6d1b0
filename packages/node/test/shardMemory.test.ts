import t from 'tap'
import { groupId, pointRange, utf8 } from '@kvorum/model'
import { rangesBetween } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { retainedBytes } from './retained.js'
import { isCreated, seen, watch } from './watching.js'

/** A node's memory does not grow with the number of shards that have once been busy. */

const KEYS = 'abcdefgh'.split('')
const RANGES = rangesBetween(KEYS.slice(1).map(utf8))
const BUDGET = 100_000
const VALUE = 'x'.repeat(5_000)
const PUTS = 10
/** Until entries and events have been copied out of the buffers that they arrived in. */
const SETTLED_MS = 6_000

function started(): { cluster: MiniCluster; node: MiniNode } {
  const cluster = new MiniCluster({ ranges: RANGES, oracle: true, limits: { shardCachesBytesMax: BUDGET } })
  cluster.run(1_000)
  return { cluster, node: cluster.nodes[0]! }
}

function write(node: MiniNode, prefixes: readonly string[]): void {
  for (const prefix of prefixes)
    for (let at = 0; at < PUTS; at++) reply(node.cluster.ask(node, put(`${prefix}${at}`, VALUE)))
  node.cluster.run(SETTLED_MS)
}

t.test('an idle shard keeps nothing of the entries that it applied last', async t => {
  const { cluster, node } = started()
  write(node, KEYS)
  for (const { state } of cluster.nodes)
    t.equal(retainedBytes([...state.groups.values()].map(({ applying }) => applying)), 0)
})

t.test('a sampled key keeps only its own bytes alive', async t => {
  const { cluster, node } = started()
  write(node, ['a'])
  const { demand } = cluster.leaderOf(1)!.state.groups.get(groupId(1))!
  t.equal(retainedBytes(demand), PUTS * 'a0'.length)
})

t.test('entries for a member that is down share one budget, and it gets the rest from disk', async t => {
  const { cluster, node } = started()
  const away = cluster.nodes[2]!
  away.kill()
  cluster.run(1_000)
  write(node, KEYS)
  for (const { state } of cluster.nodes.slice(0, 2)) {
    const bytes = retainedBytes([...state.groups.values()].map(({ raft }) => raft!.cache))
    t.ok(bytes > BUDGET / 2 && bytes <= BUDGET, `${bytes} bytes`)
  }
  away.restart()
  cluster.run(1_000)
  t.equal(pairs(cluster.ask(away, get(ALL, true))).length, KEYS.length * PUTS)
  t.equal(away.state.counters.snapshotsInstalled, 0)
})

t.test('recent events share one budget, and a late watcher gets the rest from the history', async t => {
  const { cluster, node } = started()
  RANGES.forEach((range, at) => watch(node, at + 1, { range }))
  cluster.until(() => RANGES.every((_, at) => isCreated(node, at + 1)))
  write(node, KEYS)
  const bytes = retainedBytes([...node.state.hub.merged.values()].map(({ recent }) => recent))
  t.ok(bytes > BUDGET / 2 && bytes <= BUDGET, `${bytes} bytes`)

  watch(node, 100, { range: RANGES[0]!, startRevision: Number.parseInt(seen(node, 1)[0]!) })
  cluster.until(() => seen(node, 100).length === PUTS)
  t.strictSame(seen(node, 100), seen(node, 1))
})

t.test('one busy shard may take more than its share', async t => {
  const { cluster, node } = started()
  KEYS.forEach((key, at) => watch(node, at + 1, { range: pointRange(utf8(key)) }))
  cluster.until(() => isCreated(node, 1))
  write(node, ['a'])
  t.ok(node.state.hub.merged.get('1')!.recent.bytes > PUTS * VALUE.length)
})
