import t from 'tap'
import { groupId, META_GROUP, pointRange, rangeOp, utf8, type KeyRange } from '@kvorum/model'
import { encodeMetaCommand, placedShard } from '@kvorum/placement'
import { statusOf } from '#src/status.js'
import { entriesTo, holdBack } from './heldBack.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { get, leader, pairs, put, reply } from './requests.js'
import { leadWith, revisionOf, write } from './threeShards.js'
import { isCreated, seen, watch } from './watching.js'

/** A replica that has much to apply, such as all that was written while it received a snapshot. */

const FIRST = groupId(1)
const KEY = pointRange(utf8('a'))
const RECENT = { kind: 'read', op: rangeOp(KEY), serializable: false, maxAgeMs: 50 } as const
const HALVES: KeyRange[] = [
  { start: new Uint8Array(0), end: utf8('m') },
  { start: utf8('m'), end: null },
]
const LAYOUTS = { 'one shard': {}, 'two shards': { ranges: HALVES, oracle: true } }

const replicaOf = ({ state }: MiniNode) => state.groups.get(FIRST)!
const problemsOf = ({ state }: MiniNode) => statusOf(state, () => 0).problems
const hasInstalled = ({ state }: MiniNode): boolean => state.counters.snapshotsInstalled > 0

interface Moving {
  readonly cluster: MiniCluster
  readonly writer: MiniNode
  readonly target: MiniNode
}

/** The first shard moves to the member that has no replica of it. That member has a watcher, and is about to get the snapshot. */
function moving(layout: keyof typeof LAYOUTS): Moving {
  const cluster = new MiniCluster({ nodes: 4, replicas: 3, ...LAYOUTS[layout] })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  const writer = cluster.leaderOf(1)!
  const target = cluster.nodes.find(({ state }) => !state.groups.has(FIRST))!
  watch(target, 1, { range: KEY })
  cluster.until(() => isCreated(target, 1))
  reply(cluster.ask(writer, put('a', 'before')))
  const before = placedShard(writer.state.groups.get(META_GROUP)!.machine.meta!, FIRST)!.nodes
  const leaving = before.find(node => node !== writer.id)
  const nodes = [...before.filter(node => node !== leaving), target.id]
  const command = encodeMetaCommand({ kind: 'placeShard', group: FIRST, before, nodes, override: false })
  reply(cluster.ask(writer, { kind: 'meta', command }))
  return { cluster, writer, target }
}

/** Writes a key while the member's snapshot is on its way, and has that entry held back. */
function writeDuringSnapshot(cluster: MiniCluster, writer: MiniNode, member: MiniNode): () => void {
  const chunks = holdBack(cluster, ({ kind }, to) => kind === 'snapshotChunk' && to === member.id)
  const entries = holdBack(cluster, entriesTo(member.id, FIRST))
  chunks.untilCaught()
  reply(cluster.ask(writer, put('a', 'during')))
  chunks.release()
  cluster.until(() => hasInstalled(member))
  return entries.release
}

for (const layout of ['one shard', 'two shards'] as const) {
  t.test(`${layout}: a member keeps serving while the replica that it was given is behind`, async t => {
    const { cluster, writer, target } = moving(layout)
    cluster.until(() => target.state.groups.get(FIRST)?.installing != null)
    const release = writeDuringSnapshot(cluster, writer, target)
    cluster.run(2_000)
    reply(cluster.ask(writer, put('a', 'after')))
    t.match(pairs(cluster.ask(target, get(KEY), 100)), [/^a=after@/])
    t.match(pairs(cluster.ask(target, get(KEY, true), 100)), [/^a=after@/])
    t.match(pairs(cluster.ask(target, RECENT, 100)), [/^a=after@/])
    cluster.until(() => seen(target, 1).length === 3, 200)
    t.same(problemsOf(target), [], 'a load balancer need not skip it')

    release()
    cluster.until(() => replicaOf(target).lag === null && target.state.hub.remote.hubs.size === 0)
    reply(cluster.ask(writer, put('a', 'last')))
    cluster.isLost = ({ kind }, _, from) => kind === 'request' && from === target.id
    cluster.until(() => seen(target, 1).length === 4)
    t.match(seen(target, 1).join(), /^\d+ a=before,\d+ a=during,\d+ a=after,\d+ a=last$/)
  })
}

t.test('a replica that is far behind passes on a leadership that it is given', async t => {
  const { cluster, writer, target } = moving('two shards')
  cluster.until(() => target.state.groups.get(FIRST)?.installing != null)
  const release = writeDuringSnapshot(cluster, writer, target)
  reply(cluster.ask(writer, write({ kind: 'delete', range: HALVES[0]!, prevKv: false })))
  // Its log catches up, but the delete has to scan its store.
  target.storeDelay = 20_000
  release()
  const votes = (): boolean => replicaOf(target).raft!.config.voters.includes(replicaOf(target).replica)
  cluster.until(votes)
  cluster.run(1_000)
  t.ok(replicaOf(target).machine.applied < replicaOf(target).raft!.commit, 'it votes, but is behind')
  writer.request({ kind: 'moveLeader', group: FIRST, to: target.id })
  cluster.until(() => cluster.leaderOf(1) === target)
  cluster.until(() => ![undefined, target].includes(cluster.leaderOf(1)), 500)
  t.ok(cluster.ask(writer, put('a', 'after'), 500).ok)
})

t.test('a member that was away serves reads, and is ready only when it has caught up', async t => {
  const cluster = new MiniCluster({ limits: { snapshotEntries: 10, catchUpEntries: 5, flushAfterMs: 5 } })
  const writer = leader(cluster)
  const member = cluster.nodes.find(node => node !== writer)!
  member.kill()
  cluster.run(1_000)
  for (let i = 0; i < 40; i++) reply(cluster.ask(writer, put('a', 'before')))
  cluster.run(100)
  member.restart()
  cluster.until(() => replicaOf(member).installing !== null)
  const release = writeDuringSnapshot(cluster, writer, member)
  cluster.run(2_000)
  t.match(pairs(cluster.ask(member, get(KEY), 100)), [/^a=during@/])
  t.same(problemsOf(member), ['group 1 is behind in applying its log'])

  release()
  cluster.until(() => problemsOf(member).length === 0)
  cluster.isLost = ({ kind }) => kind === 'request'
  t.match(pairs(cluster.ask(member, get(KEY), 100)), [/^a=during@/], 'from its own replica')
})

for (const [entries, outcome] of [
  [5, 'waits for it'],
  [20, 'goes to the leader'],
] as const)
  t.test(`a read at a follower that is ${entries} entries behind ${outcome}`, async t => {
    const cluster = new MiniCluster({ limits: { lagEntriesMax: 10 } })
    const writer = leader(cluster)
    const member = cluster.nodes.find(node => node !== writer)!
    cluster.run(500)
    const held = holdBack(cluster, entriesTo(member.id, FIRST))
    for (let i = 1; i <= entries; i++) reply(cluster.ask(writer, put('a', i === entries ? 'last' : '')))
    const read = member.request(get(KEY))
    cluster.run(300)
    t.equal(member.results.has(read), outcome === 'goes to the leader')
    held.release()
    cluster.until(() => member.results.has(read) && replicaOf(member).lag === null)
    t.match(pairs(member.resultOf(read)), [/^a=last@/])
  })

t.test('two replicas that are far behind do not pass the leadership back and forth', async t => {
  const limits = { snapshotEntries: 10, catchUpEntries: 5, flushAfterMs: 5 }
  const cluster = new MiniCluster({ nodes: 5, ranges: HALVES, oracle: true, limits })
  cluster.until(() => [0, 1, 2].every(group => cluster.leaderOf(group) !== undefined))
  const [slow, writer] = [cluster.nodes.slice(0, 2), cluster.nodes[4]!]
  for (const group of [0, 1, 2]) leadWith(writer, group)
  for (const member of slow) member.kill()
  cluster.run(1_000)
  for (let i = 0; i < 40; i++) reply(cluster.ask(writer, put('a', 'before')))
  cluster.run(100)
  const chunks = holdBack(cluster, ({ kind }) => kind === 'snapshotChunk')
  for (const member of slow) member.restart()
  cluster.until(() => slow.every(member => replicaOf(member).installing !== null))
  const entries = slow.map(({ id }) => holdBack(cluster, entriesTo(id, FIRST)))
  cluster.run(20)
  reply(cluster.ask(writer, write({ kind: 'delete', range: HALVES[0]!, prevKv: false })))
  chunks.release()
  cluster.until(() => slow.every(hasInstalled))
  for (const member of slow) member.storeDelay = 20_000
  for (const { release } of entries) release()
  cluster.run(1_000)
  const { term } = replicaOf(writer).raft!
  writer.request({ kind: 'moveLeader', group: FIRST, to: slow[0]!.id })
  cluster.run(3_000)
  t.equal(replicaOf(writer).raft!.term, term + 3, 'each of them has led once, and then the third voter')
  t.ok(cluster.ask(writer, put('a', 'after'), 500).ok)
})

t.test('without a leader, a replica that has applied what it knows serves watches again', async t => {
  const { cluster, writer, target } = moving('two shards')
  cluster.until(() => target.state.groups.get(FIRST)?.installing != null)
  writeDuringSnapshot(cluster, writer, target)
  for (const node of cluster.nodes) if (node !== target) node.kill()
  watch(target, 2, { range: KEY, startRevision: 1 })
  cluster.run(2_000)
  t.match(seen(target, 2).join(), /^\d+ a=before$/)
})

/** A follower that has proved its age a moment ago, and has just sent a read to the leader because it is 20 entries behind. */
function fallenBehind(options: MiniOptions) {
  const cluster = new MiniCluster({ limits: { lagEntriesMax: 10 }, ...options })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  cluster.run(500)
  const writer = cluster.leaderOf(1)!
  const member = cluster.nodes.find(node => node !== writer && node.state.groups.has(FIRST))!
  watch(member, 1, { range: KEY })
  cluster.until(() => isCreated(member, 1))
  reply(cluster.ask(writer, put('a', 'old')))
  reply(cluster.ask(member, get(KEY)))
  const { release } = holdBack(cluster, entriesTo(member.id, FIRST))
  for (let i = 0; i < 20; i++) reply(cluster.ask(writer, put('a', 'new')))
  const revision = revisionOf(cluster.ask(member, get(KEY), 300))
  return { cluster, writer, member, revision, release }
}

t.test('a serializable read does not go back behind a read that the leader has answered', async t => {
  const { cluster, member } = fallenBehind({})
  t.match(pairs(cluster.ask(member, get(KEY, true))), [/^a=new@/])
})

t.test('a follower that has fallen behind and is cut off answers aged reads and liveness checks', async t => {
  const { cluster, member } = fallenBehind({})
  for (const node of cluster.nodes) if (node !== member) node.kill()
  t.match(pairs(cluster.ask(member, { ...RECENT, maxAgeMs: 60_000 }, 100)), [/^a=old@/])
  t.ok(cluster.ask(member, { kind: 'read', op: rangeOp(KEY), serializable: true, isProbe: true }, 100).ok)
})

t.test('watchers stay with a follower that has fallen behind, so a compaction does not end them', async t => {
  const { cluster, writer, member, revision, release } = fallenBehind({
    nodes: 4,
    replicas: 3,
    ...LAYOUTS['two shards'],
  })
  reply(cluster.ask(writer, { kind: 'compact', revision, physical: false }))
  cluster.run(200)
  release()
  cluster.run(1_000)
  t.equal(seen(member, 1).length, 21)
})
