import t from 'tap'
import { groupId, pointRange, utf8, type KeyRange } from '@kvorum/model'
import { fairShare } from '#src/store/logBudget.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, pairs, put, reply } from './requests.js'

/** The logs of all replicas of a node share one budget. */

const KEYS = 'abcdef'.split('')
const RANGES = KEYS.map((key, at): KeyRange => ({
  start: utf8(at === 0 ? '' : key),
  end: at + 1 < KEYS.length ? utf8(KEYS[at + 1]!) : null,
}))
const BUDGET = 100_000
const VALUE = 'x'.repeat(1_000)

function started(): MiniCluster {
  const cluster = new MiniCluster({ ranges: RANGES, oracle: true, limits: { keptLogBytesMax: BUDGET } })
  cluster.run(1_000)
  return cluster
}

function write(cluster: MiniCluster, key: string, count: number): void {
  for (let i = 0; i < count; i++) reply(cluster.ask(cluster.nodes[0]!, put(key, `${i}:${VALUE}`)))
  cluster.run(1_500)
}

function keptOf({ state }: MiniNode, key: string): number {
  const { base, lastIndex } = state.groups.get(groupId(KEYS.indexOf(key) + 1))!.raft!
  return lastIndex - base.index
}

t.test('what the small ones do not need goes to the others', async t => {
  t.equal(fairShare([50, 50], 60), 30)
  t.equal(fairShare([100, 5, 40, 15], 80), 30)
  t.equal(fairShare([10, 20], 30), Infinity)
  t.equal(fairShare([], 0), Infinity)
})

t.test('one busy shard may use most of the budget', async t => {
  const cluster = started()
  write(cluster, 'a', 70)
  for (const node of cluster.nodes) t.ok(keptOf(node, 'a') >= 70)
})

t.test('the longest logs are cut, also those of shards that nobody writes any more', async t => {
  const cluster = started()
  write(cluster, 'f', 3)
  for (const key of KEYS.slice(0, -1)) write(cluster, key, 60)
  for (const node of cluster.nodes) {
    const kept = KEYS.map(key => keptOf(node, key))
    t.ok(kept.reduce((sum, entries) => sum + entries) * VALUE.length <= BUDGET, `entries: ${kept.join()}`)
    t.ok(Math.min(...kept.slice(0, -1)) >= 10, 'each keeps a tail')
    t.equal(node.state.groups.get(groupId(KEYS.length))!.raft!.base.index, 0, 'the short one is whole')
  }
})

t.test('a member that needs what was cut gets a snapshot', async t => {
  const cluster = started()
  const late = cluster.nodes[2]!
  late.kill()
  cluster.run(1_000)
  write(cluster, 'a', 200)
  late.restart()
  cluster.until(() => late.state.counters.snapshotsInstalled > 0)
  t.match(pairs(cluster.ask(late, get(pointRange(utf8('a'))))), ['a=199:'])
})
