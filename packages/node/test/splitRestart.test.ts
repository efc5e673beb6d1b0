import t from 'tap'
import { groupId, utf8 } from '@kvorum/model'
import { encodeMetaCommand, rangesBetween } from '@kvorum/placement'
import { split, untilShards, valuesAt } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { leadWith } from './threeShards.js'

/** Numbers that are the same in every run. */
function numbers(seed: number): (below: number) => number {
  let state = seed * 2654435761 + 1
  return below => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return Math.floor((state / 2 ** 32) * below)
  }
}

const KEYS = Array.from({ length: 12 }, (_, i) => String.fromCharCode(97 + 2 * i))
const SPLITS = ['h', 'p', 'd']
const META = groupId(0)

const metaOf = ({ state }: MiniNode) => state.groups.get(META)?.machine.meta

const isWhole = (cluster: MiniCluster, shards: number): boolean =>
  cluster.nodes.every(node => {
    const meta = metaOf(node)
    return (
      meta !== undefined &&
      meta !== null &&
      meta.operations.length === 0 &&
      meta.shards.shards.length === shards &&
      meta.shards.shards.every(({ group }) => {
        const here = node.state.groups.get(group)
        return here?.machine.shard !== null && here?.machine.installing === false
      })
    )
  })

const areAlike = (cluster: MiniCluster): boolean =>
  [...cluster.nodes[0]!.state.groups.keys()].every(group => {
    const all = cluster.nodes.map(node => node.state.groups.get(group)!.machine)
    return new Set(all.map(({ applied, shard }) => `${applied} ${shard?.digest}`)).size === 1
  })

/** A split, a process or all of them that end in the middle of it, and what is there afterwards. */
function run(seed: number): string | null {
  const random = numbers(seed)
  const flushAfterMs = [1, 20, 100_000][random(3)]!
  const purged = random(2) === 0
  const cluster = new MiniCluster({
    // Without it the first split ends dense mode.
    oracle: seed % 2 === 0,
    limits: { flushAfterMs, ...(purged ? { snapshotEntries: 5, catchUpEntries: 2 } : {}) },
  })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  const kept = new Map<string, string>()
  const write = (key: string, value: string): void => {
    const up = cluster.nodes.filter(node => node.up)
    if (cluster.ask(up[random(up.length)]!, put(key, value)).ok) kept.set(key, value)
  }
  for (const key of KEYS) write(key, '0')
  for (const [round, at] of SPLITS.entries()) {
    const node = cluster.nodes[random(3)]!
    const command = encodeMetaCommand({ kind: 'splitShard', at: utf8(at), group: null })
    const id = node.request({ kind: 'meta', command })
    cluster.run(random(40))
    const killed = random(4) === 0 ? cluster.nodes : [cluster.nodes[random(3)]!]
    for (const one of killed) one.kill()
    cluster.run(1 + random(killed.length === 3 ? 5 : 300))
    if (killed.length === 1)
      for (let i = random(12); i > 0; i--) write(KEYS[random(KEYS.length)]!, `${seed} ${round} ${i}`)
    for (const one of killed) one.restart()
    cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined), 60_000)
    // The request itself may have been lost with its node; then it is made again.
    cluster.run(600)
    const meta = metaOf(cluster.leaderOf(0)!)!
    if (meta.shards.shards.length + meta.operations.length < round + 2) {
      if (node.results.get(id)?.ok === true) return `a split at ${at} was begun and is forgotten`
      cluster.ask(cluster.nodes[0]!, { kind: 'meta', command })
    }
    cluster.until(() => isWhole(cluster, round + 2), 60_000)
  }
  for (const key of KEYS.slice(0, 6)) write(key, 'last')
  cluster.until(() => areAlike(cluster), 60_000)
  const wanted = KEYS.map(key => `${key}=${kept.get(key)}`).join()
  for (const node of cluster.nodes) {
    const got = pairs(cluster.ask(node, get(ALL), 10_000)).map(pair => pair.slice(0, pair.indexOf('@')))
    if (got.join() !== wanted) return `${got.join()} instead of ${wanted}`
  }
  return null
}

t.test(
  'processes that end at any moment of a split leave both halves, with every key, on every replica',
  async t => {
    for (let seed = 1; seed <= Number(process.env['SPLIT_SEEDS'] ?? 12); seed++) {
      try {
        t.equal(run(seed), null, `seed ${seed}`)
      } catch (error) {
        t.fail(`seed ${seed}: ${String(error)}`)
      }
    }
  },
)

t.test('a split finishes, although the majority of the left half first needs a snapshot of it', async t => {
  for (const starts of [[], ['x']]) {
    const limits = { snapshotEntries: 5, catchUpEntries: 5 }
    const cluster = new MiniCluster({
      ranges: rangesBetween(starts.map(utf8)),
      oracle: starts.length > 0,
      limits,
    })
    const [next, leader, behind] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    cluster.run(500)
    for (const group of [0, 1]) leadWith(leader, group)
    const isSplitAt = ({ state }: MiniNode): boolean => state.groups.size === starts.length + 3
    // Once the leader has applied the split, the meta group hears no more from it.
    cluster.isLost = (parcel, to) =>
      parcel.kind === 'raft' && (parcel.group === META ? isSplitAt(leader) : to === behind.id)
    for (let count = 0; count < 50; count++) reply(cluster.ask(leader, put('k', 'old')))
    cluster.run(500)
    reply(cluster.ask(leader, split('m')))
    cluster.until(() => isSplitAt(next))
    cluster.run(50)
    leader.kill()
    t.equal(metaOf(next)!.operations.length, 1, 'the map does not have the split')
    cluster.isLost = () => false
    untilShards(cluster, starts.length + 2)
    for (const key of ['k', 'n']) reply(cluster.ask(next, put(key, 'new')))
    t.equal(valuesAt(behind), 'k=new n=new')
  }
})

t.test(
  'a restart finds the right half, while the left is half installed and the map is from before the split',
  async t => {
    const cluster = new MiniCluster({
      ranges: rangesBetween([utf8('x')]),
      oracle: true,
      limits: { snapshotEntries: 5, catchUpEntries: 5 },
    })
    const [first, , behind] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    const right = groupId(3)
    cluster.run(500)
    const losing = (groups: readonly number[]): void => {
      cluster.isLost = (parcel, to) =>
        to === behind.id &&
        (parcel.kind === 'snapshotChunk' || (parcel.kind === 'raft' && groups.includes(parcel.group)))
    }
    losing([0])
    reply(cluster.ask(first, split('m')))
    cluster.until(() => behind.state.groups.has(right))
    reply(cluster.ask(first, put('n', 'v')))
    losing([0, 1])
    for (let count = 0; count < 50; count++) reply(cluster.ask(first, put('k', 'v')))
    cluster.run(500)
    losing([0])
    cluster.until(() => behind.state.groups.get(groupId(1))!.installing?.phase === 'pulling')
    behind.kill()
    behind.restart()
    cluster.run(50)
    t.equal(metaOf(behind)!.shards.shards.length, 2, 'its map does not have the split')
    t.ok(behind.state.groups.get(right)?.machine.shard, 'the right half has its state')
  },
)
