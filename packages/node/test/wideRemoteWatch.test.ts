import {
  decodeReply,
  groupId,
  LEVEL,
  LIMITS,
  pointRange,
  utf8,
  type ClientRequest,
  type KeyRange,
  type Level,
  type Revision,
} from '@kvorum/model'
import t from 'tap'
import type { RecentWrites } from '#src/watch/recentWrites.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { merge, reshape, split } from './merges.js'
import { ALL, put, reply } from './requests.js'
import { puts, revisionOf, write } from './threeShards.js'
import { isCreated, seen, watch } from './watching.js'

/** What a watch of many shards costs at a node that lacks some of them. Each key has a shard of its own. */

/** So many that a hub waits several milliseconds at a gap, which is enough for a transaction to end everywhere. */
const KEYS = 'abcdefghijklmnopqrst'.split('').flatMap(letter => [letter, `${letter}1`, `${letter}2`])
const RANGES: KeyRange[] = KEYS.map((key, at) => ({
  start: utf8(at === 0 ? '' : key),
  end: at === KEYS.length - 1 ? null : utf8(KEYS[at + 1]!),
}))

interface Watched {
  readonly cluster: MiniCluster
  readonly node: MiniNode
  /** What the node has asked other nodes. */
  readonly asked: ClientRequest['kind'][]
}

function started(levels: readonly Level[] = []): MiniCluster {
  const cluster = new MiniCluster({ nodes: 5, ranges: RANGES, replicas: 3, oracle: true, levels })
  cluster.until(() => [0, ...KEYS].every((_, group) => cluster.leaderOf(group) !== undefined))
  return cluster
}

function watched(levels: readonly Level[] = [], range: KeyRange = ALL): Watched {
  const cluster = started(levels)
  for (const key of KEYS) cluster.ask(cluster.nodes[0]!, put(key, 'before'))
  const node = cluster.nodes[4]!
  watch(node, 1, { range })
  cluster.until(() => isCreated(node, 1))
  cluster.run(50)
  const asked: ClientRequest['kind'][] = []
  cluster.isLost = (parcel, _, from) => {
    if (parcel.kind === 'request' && from === node.id) asked.push(parcel.request.kind)
    return false
  }
  return { cluster, node, asked }
}

/** Puts every key, one after the other. Returns the events that a watcher should get. */
const putAll = (cluster: MiniCluster): string[] =>
  KEYS.map(key => `${revisionOf(cluster.ask(cluster.nodes[0]!, put(key, '1')))} ${key}=1`)

const count = (kinds: readonly string[], kind: string): number => kinds.filter(each => each === kind).length

t.test('a put is read from its own shard, and no other shard is asked', async t => {
  const { cluster, node, asked } = watched()
  const expected = putAll(cluster)
  cluster.until(() => seen(node, 1).length === KEYS.length)
  t.strictSame(seen(node, 1), expected)
  t.equal(count(asked, 'resolve'), 0)
  t.ok(count(asked, 'history') <= KEYS.length, `${count(asked, 'history')} pages`)
})

t.test('a transaction across shards comes whole, and is read only from its shards', async t => {
  const { cluster, node, asked } = watched()
  const revision = revisionOf(cluster.ask(cluster.nodes[0]!, puts('b', 'k', 's')))
  cluster.until(() => seen(node, 1).length > 0)
  t.match(seen(node, 1), [`${revision} b=`, `${revision} k=`, `${revision} s=`])
  t.equal(count(asked, 'resolve'), 0)
  t.ok(count(asked, 'history') <= 3)
})

t.test(
  'after a revision that went elsewhere, all shards are asked, and only the written one is read',
  async t => {
    const { cluster, node, asked } = watched([], { start: utf8('b'), end: null })
    cluster.ask(cluster.nodes[0]!, put('a', 'unwatched'))
    const revision = revisionOf(cluster.ask(cluster.nodes[0]!, put('k', '1')))
    cluster.until(() => seen(node, 1).length > 0)
    t.strictSame(seen(node, 1), [`${revision} k=1`])
    t.ok(count(asked, 'resolve') > 0)
    t.ok(count(asked, 'history') <= 1)
  },
)

t.test('a write that changes nothing leaves no gap', async t => {
  const { cluster, node, asked } = watched()
  cluster.ask(cluster.nodes[0]!, write({ kind: 'delete', range: pointRange(utf8('b0')), prevKv: false }))
  const revision = revisionOf(cluster.ask(cluster.nodes[0]!, put('k', '1')))
  cluster.until(() => seen(node, 1).length > 0)
  t.strictSame(seen(node, 1), [`${revision} k=1`])
  t.equal(count(asked, 'resolve'), 0)
})

t.test('a shard keeps no wide transaction, and nothing once it is not followed', async t => {
  const { cluster, node } = watched()
  const kept = (): RecentWrites[] =>
    cluster.nodes.flatMap(({ state }) => state.groups.get(groupId(1))?.recentWrites ?? [])
  cluster.ask(node, write({ kind: 'delete', range: ALL, prevKv: false }))
  cluster.until(() => seen(node, 1).length === KEYS.length)
  t.strictSame(
    kept().map(({ writes }) => writes),
    [[]],
  )
  node.watch(1, { kind: 'cancel', watchId: 1 })
  cluster.run(2_000)
  for (let count = 0; count <= LIMITS.followedWritesMax; count++) node.request(put('a', '1'))
  cluster.run(100)
  t.strictSame(kept(), [])
})

t.test('leaders of an older release are asked as before', async t => {
  const { cluster, node } = watched([10, LEVEL, 10, LEVEL, LEVEL])
  const expected = putAll(cluster)
  cluster.until(() => seen(node, 1).length === KEYS.length)
  t.strictSame(seen(node, 1), expected)
})

t.test('a watching node of an older release gets only replies that it knows', async t => {
  const { cluster, node } = watched([LEVEL, LEVEL, LEVEL, LEVEL, 10])
  const replies = new Set<string>()
  cluster.isLost = (parcel, to) => {
    if (parcel.kind === 'reply' && to === node.id && parcel.result.ok)
      replies.add(decodeReply(parcel.result.value.body).kind)
    return false
  }
  const expected = putAll(cluster)
  cluster.until(() => seen(node, 1).length === KEYS.length)
  t.strictSame(seen(node, 1), expected)
  t.strictSame([...replies].sort(), ['followed', 'history', 'resolved'])
})

t.test('a shard names no write that may lie outside the range that the follower knows of', async t => {
  const left = { start: utf8(''), end: utf8('m') }
  const cluster = new MiniCluster({ ranges: [left, { start: utf8('m'), end: null }], oracle: true })
  cluster.until(() => [0, 1, 2].every(group => cluster.leaderOf(group) !== undefined))
  const node = cluster.nodes[0]!
  const putAt = (key: string): Revision => revisionOf(cluster.ask(node, put(key, '1')))
  const named = (range: KeyRange): readonly Revision[] | null => {
    const answer = reply(cluster.ask(node, { kind: 'follow', group: groupId(1), range, after: 1 }, 3_000))
    return answer.kind === 'followedWrites' ? answer.writes.map(({ revision }) => revision) : null
  }
  named(left)
  const own = putAt('a')
  putAt('z')
  t.strictSame(named(left), [own])

  reshape(cluster, merge(1, 2), 1)
  t.strictSame(named(ALL), [])
  const absorbed = putAt('z')
  t.strictSame(named(ALL), [absorbed])
  t.strictSame(named(left), [], 'to a node with the map from before the merge')

  reshape(cluster, split('m'), 2)
  t.strictSame(named(left), [], 'after the key has left again')
})
