import t from 'tap'
import { groupId, pointRange, utf8 } from '@kvorum/model'
import { encodeMetaCommand, placedShard } from '@kvorum/placement'
import { statusOf } from '#src/status.js'
import { leaderNode, metaOf } from '#src/state/membership.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, put } from './requests.js'
import { leadWith, ledByFirst, revisionOf, threeShards } from './threeShards.js'

const FIRST = groupId(1)

t.test('Status speaks of the log of the first shard, before and after it is split', async t => {
  // Early elections would keep the terms of both groups in step.
  const cluster = new MiniCluster({ limits: { lostPeerWaitMs: Infinity } })
  const [node] = cluster.nodes as [MiniNode]
  const termOf = (group: number) => node.state.groups.get(groupId(group))?.raft?.term ?? 0
  // Elections until the shard's term is not the meta group's.
  for (let i = 0; i < 20 && termOf(0) === termOf(1); i++) {
    const old = leader(cluster)
    old.kill()
    cluster.run(300)
    old.restart()
    leader(cluster)
    cluster.run(500)
  }
  t.not(termOf(0), termOf(1))
  const log = () => {
    const { logTerm, committed, applied } = statusOf(node.state, () => 0)
    const { raft, machine } = node.state.groups.get(FIRST)!
    t.strictSame([logTerm, committed, applied], [raft!.term, raft!.commit, machine.applied])
    return committed
  }
  for (const key of ['a', 'b', 'm']) cluster.ask(node, put(key, 'v'))
  const before = log()
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8('g'), group: null })
  t.equal(cluster.ask(node, { kind: 'meta', command }).ok, true)
  cluster.until(() => node.state.shards.shards.length === 2)
  t.ok(log() > before)
  cluster.ask(node, put('a', 'w'))
  t.ok(log() > before)
})

t.test('a failover counts as one change of the leader, however many shards there are', async t => {
  const { cluster, leader: old, other } = ledByFirst()
  const leaders = () => [...other.state.groups.values()].map(leaderNode)
  cluster.until(() => leaders().every(id => id === old.id))
  const before = statusOf(other.state, () => 0).counters
  old.kill()
  cluster.until(() => leaders().every(id => id !== null && id !== old.id))
  const after = statusOf(other.state, () => 0).counters
  t.equal(after['leaderChanges']! - before['leaderChanges']!, 1)
  t.equal(after['groupLeaderChanges']! - before['groupLeaderChanges']!, 4)
})

t.test('every member can tell a handover from a failover', async t => {
  const { cluster, leader: old, other, third } = ledByFirst()
  const follow = (nodes: MiniNode[], isIt: (id: bigint | null) => boolean) =>
    cluster.until(() => nodes.every(({ state }) => isIt(leaderNode(state.groups.get(groupId(1))!))))
  const elections = ({ notes, facts }: MiniNode) =>
    facts.filter((each, at) => notes[at] === 'Leader elected' && 'group' in each && each.group === 1)
  leadWith(other, 1)
  follow([old, other, third], id => id === other.id)
  for (const node of [old, other, third]) t.has(elections(node).at(-1), { handover: true })
  other.kill()
  follow([old, third], id => id !== null && id !== other.id)
  for (const node of [old, third]) t.has(elections(node).at(-1), { handover: false })
})

const revisionAt = ({ state }: MiniNode): number => statusOf(state, () => 0).header.revision

t.test('Status is not behind a write that the member has acknowledged for a shard elsewhere', async t => {
  const cluster = threeShards({ replicas: 1 })
  for (const node of cluster.nodes) {
    const revision = revisionOf(cluster.ask(node, put('x', 'v')))
    t.equal(revisionAt(node), revision)
  }
})

t.test('Status is not behind a write that the member has acknowledged and not applied yet', async t => {
  const { cluster, other } = ledByFirst()
  other.diskDelay = 20
  for (const key of ['a', 'k', 'x']) {
    const revision = revisionOf(cluster.ask(other, put(key, 'v')))
    t.equal(revisionAt(other), revision, key)
  }
})

t.test('after a restart, Status has the revision of the shards that the member holds', async t => {
  const cluster = threeShards({ replicas: 1, limits: { snapshotEntries: 1 } })
  const node = cluster.leaderOf(3)!
  const revision = revisionOf(cluster.ask(node, put('x', 'v')))
  cluster.run(10_000)
  node.kill()
  node.restart()
  cluster.until(() => statusOf(node.state, () => 0).ready)
  t.equal(revisionAt(node), revision)
})

const problemsAt = ({ state }: MiniNode): readonly string[] => statusOf(state, () => 0).problems

t.test('a new member is ready only when it is listed with its name and version', async t => {
  for (const nodes of [1, 3]) {
    const cluster = new MiniCluster({ nodes })
    const [node] = cluster.nodes as [MiniNode]
    cluster.until(() => problemsAt(node).length === 0)
    t.match(metaOf(node.state)!.nodes[0], { name: node.options.name, serverVersion: '3.6.14' })
    if (nodes === 1) t.equal(statusOf(node.state, () => 0).clusterVersion, '3.6.0')
  }
})

t.test('a member of a new cluster says how many members its first start needs', async t => {
  for (const [nodes, needed] of [
    [3, 3],
    [5, 4],
  ] as const) {
    const cluster = new MiniCluster({ nodes })
    const late = cluster.nodes.slice(needed - 1)
    for (const node of late) node.kill()
    cluster.run(5_000)
    const [first] = cluster.nodes as [MiniNode]
    t.match(problemsAt(first)[0], `first start needs ${needed} of its ${nodes} members`)
    late[0]!.restart()
    cluster.until(() => problemsAt(first).length === 0)
  }
})

t.test('members stay ready while a replica moves from one to the other', async t => {
  const cluster = threeShards({ nodes: 4, replicas: 3 })
  cluster.ask(cluster.nodes[0]!, put('a', 'v'))
  cluster.until(() => cluster.nodes.every(node => problemsAt(node).length === 0))
  const placeAt = ({ state }: MiniNode) => placedShard(metaOf(state)!, FIRST)!
  const before = placeAt(cluster.nodes[0]!).nodes
  const to = cluster.nodes.find(({ id }) => !before.includes(id))!
  const from = cluster.nodes.find(node => node !== to && node !== cluster.leaderOf(1))!
  const nodes = cluster.nodes.filter(node => node !== from).map(({ id }) => id)
  const command = encodeMetaCommand({ kind: 'placeShard', group: FIRST, before, nodes, override: false })
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  cluster.ask(to, { kind: 'meta', command })
  const problems = new Set<string>()
  const runUntil = (condition: () => boolean): void =>
    cluster.until(() => {
      for (const problem of cluster.nodes.flatMap(problemsAt)) problems.add(problem)
      return condition()
    }, 120_000)
  runUntil(() => to.state.groups.get(FIRST)?.installing != null)
  t.ok(cluster.ask(to, get(pointRange(utf8('a')))).ok, 'it serves the shard from elsewhere')
  t.match(
    statusOf(to.state, () => 0).groups.find(({ group }) => group === FIRST),
    { inTransit: true },
  )
  cluster.isLost = () => false
  runUntil(() => placeAt(to).settled && !from.state.groups.has(FIRST))
  t.strictSame([...problems], [])
})

t.test('Status names the members that vote in the meta group', async t => {
  const { nodes } = threeShards({ nodes: 6, replicas: 3 })
  t.strictSame(statusOf(nodes[5]!.state, () => 0).metaVoters, [1n, 2n, 3n, 4n, 5n])
})
