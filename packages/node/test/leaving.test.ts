import t from 'tap'
import {
  groupId,
  incarnation,
  LEVEL,
  META_GROUP,
  nodeId,
  utf8,
  type Incarnation,
  type JoinAnswer,
} from '@kvorum/model'
import { joinAnswer, newcomerBootstrap } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION, type MetaCommand } from '@kvorum/placement'
import { merge, metaOf } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { ledBy, threeShards, write } from './threeShards.js'

function order(node: MiniNode, command: MetaCommand): void {
  reply(node.cluster.ask(node, { kind: 'meta', command: encodeMetaCommand(command) }))
}

/** Of the first shard, as its leader has them; null while they change. */
function votersIn(cluster: MiniCluster): string | null {
  const config = cluster.leaderOf(1)?.state.groups.get(groupId(1))?.raft?.config
  return config?.outgoing.length === 0 ? config.voters.join() : null
}

t.test('the only shard moves away from the member that leads it and the meta group', async t => {
  const cluster = new MiniCluster({ nodes: 4, replicas: 3, oracle: true })
  const first = cluster.nodes[0]!
  cluster.until(() => cluster.leaderOf(0) === first && cluster.leaderOf(1) === first)
  order(first, {
    kind: 'placeShard',
    group: groupId(1),
    before: [1n, 2n, 3n].map(nodeId),
    nodes: [2n, 3n, 4n].map(nodeId),
    override: false,
  })
  cluster.until(() => votersIn(cluster) === '2,3,4')
  t.equal(cluster.leaderOf(0), first)
  t.ok(cluster.ask(first, put('k', 'v')).ok)
})

t.test('a half joined member that is removed while it is down can start and let itself go', async t => {
  const cluster = new MiniCluster({ nodes: 1 })
  cluster.nodesMayEnd = true
  const founder = cluster.nodes[0]!
  const [node, peerUrls] = [nodeId(2n), ['http://n2']]
  const told = (directory: Incarnation): JoinAnswer =>
    joinAnswer(founder.state, { peerUrls, incarnation: directory, level: LEVEL })
  order(founder, { kind: 'addMember', node, peerUrls, learner: false, strict: false })
  cluster.isLost = parcel => parcel.kind === 'snapshotPull' && parcel.group === META_GROUP
  const newcomer = cluster.join(told(NO_INCARNATION))
  cluster.until(() => votersIn(cluster) === '1,2')
  newcomer.kill()
  cluster.isLost = () => false
  order(founder, { kind: 'removeMember', node, strict: false })
  t.notOk(cluster.ask(founder, put('k', 'v')).ok, 'the shard needs its vote')

  const own = newcomer.state.identity.incarnation
  for (const other of [NO_INCARNATION, incarnation(own + 1n)]) t.equal(told(other).kind, 'refused')
  const peer = founder.state.peers.get(node)!
  const { record } = peer
  peer.record = null
  t.equal(told(own).kind, 'later', 'a member that has never seen its directory leaves the answer to others')
  t.equal(told(NO_INCARNATION).kind, 'refused')
  peer.record = record
  const answer = told(own)
  if (answer.kind !== 'member') throw new Error('it was not told who it is')
  newcomer.bootstrap = newcomerBootstrap(answer, { hasRunBefore: true })
  newcomer.restart()
  cluster.until(() => newcomer.fatal !== null, 30_000)
  t.match(newcomer.fatal, /permanently removed/)
  t.ok(cluster.ask(founder, put('k', 'v')).ok)
  t.equal(told(own).kind, 'refused', 'once it has left, it stays out')
})

t.test(
  'a removed member tells no other one to stop: its replicas may be too old to know that one',
  async t => {
    const cluster = new MiniCluster()
    cluster.run(3_000)
    const [removed, stays] = cluster.nodes.filter(node => node !== cluster.leaderOf(0)) as [
      MiniNode,
      MiniNode,
    ]
    const unseen = nodeId(9n)
    const first = cluster.leaderOf(0)!
    order(first, { kind: 'addMember', node: unseen, peerUrls: ['http://n9'], learner: true, strict: false })
    order(first, { kind: 'removeMember', node: unseen, strict: false })
    cluster.run(500)
    t.strictSame(stays.state.rosterDuty.turnedAway, [unseen])
    removed.state.roster = { ...removed.state.roster, index: 1_000, removed: [removed.id, unseen] }
    cluster.run(500)
    t.strictSame(removed.state.rosterDuty.turnedAway, [])
  },
)

/** The only replica of the only shard is on the second of three members. */
function singleCopy(): MiniCluster {
  const cluster = new MiniCluster({ replicas: 1, oracle: true })
  cluster.nodesMayEnd = true
  const [first, second] = cluster.nodes as [MiniNode, MiniNode]
  reply(cluster.ask(first, put('k', 'v')))
  order(first, move(first, second))
  cluster.until(() => !first.state.groups.has(groupId(1)))
  cluster.run(1_000)
  return cluster
}

const move = (from: MiniNode, to: MiniNode): MetaCommand => ({
  kind: 'placeShard',
  group: groupId(1),
  before: [from.id],
  nodes: [to.id],
  override: false,
})

t.test('a member that was removed while it was down comes back and hands over the only copy', async t => {
  const cluster = singleCopy()
  const [first, holder, heir] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  holder.kill()
  cluster.run(2_000)
  order(first, move(holder, heir))
  order(first, { kind: 'removeMember', node: holder.id, strict: true })
  cluster.run(2_000)
  t.strictSame(first.state.groups.get(META_GROUP)!.raft!.config.voters, [1, 3])
  holder.restart()
  cluster.until(() => holder.fatal !== null, 30_000)
  t.equal(cluster.leaderOf(1), heir)
  t.equal(pairs(cluster.ask(first, get(ALL))).length, 1)
})

t.test('a member is not removed while the only copy of a shard is still moving away from it', async t => {
  const cluster = singleCopy()
  const [first, holder, heir] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  const command = encodeMetaCommand({ kind: 'removeMember', node: holder.id, strict: true })
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  order(first, move(holder, heir))
  t.match(cluster.ask(first, { kind: 'meta', command }), { error: { code: 'unhealthy' } })
  cluster.isLost = () => false
  cluster.until(() => !holder.state.groups.has(groupId(1)))
  cluster.run(1_000)
  t.ok(cluster.ask(first, { kind: 'meta', command }).ok)
})

t.test('the leader of a shard never removes itself, even if its handover keeps failing', async t => {
  const cluster = new MiniCluster({ nodes: 4, replicas: 3, oracle: true })
  const first = cluster.nodes[0]!
  cluster.until(() => cluster.leaderOf(1) === first)
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.message.kind === 'timeoutNow'
  const [before, nodes] = [[1n, 2n, 3n].map(nodeId), [2n, 3n, 4n].map(nodeId)]
  order(first, { kind: 'placeShard', group: groupId(1), before, nodes, override: false })
  cluster.run(5_000)
  t.equal(votersIn(cluster), '1,2,3,4')
  cluster.isLost = () => false
  cluster.until(() => votersIn(cluster) === '2,3,4')
})

t.test('a member stays in a shard whose split is committed but not applied', async t => {
  const cluster = new MiniCluster({ oracle: true })
  cluster.nodesMayEnd = true
  const [first, , leaving] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.run(1_000)
  t.equal(cluster.leaderOf(1), first)
  first.storeDelay = 2_000
  first.request(write({ kind: 'delete', range: ALL, prevKv: false }))
  cluster.run(20)
  order(first, { kind: 'splitShard', at: utf8('m'), group: null })
  cluster.run(50)
  order(first, { kind: 'removeMember', node: leaving.id, strict: false })
  cluster.run(500)
  t.notOk(first.state.groups.has(groupId(2)), 'the split waits behind the delete')
  t.equal(votersIn(cluster), '1,2,3')
  first.storeDelay = 1
  cluster.until(() => leaving.fatal !== null, 30_000)
  t.ok(cluster.ask(first, put('z', 'v')).ok)
})

t.test('a removed member that has left the first shard can finish a merge of two others', async t => {
  const cluster = threeShards()
  cluster.nodesMayEnd = true
  const [first, , leaving] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  ledBy(cluster, leaving)
  cluster.isLost = parcel =>
    parcel.kind === 'raft' && parcel.group > 1 && parcel.message.kind === 'timeoutNow'
  order(first, { kind: 'removeMember', node: leaving.id, strict: false })
  cluster.until(() => votersIn(cluster) === '1,2')
  // Its replica of the first shard still names the leader that it heard from last.
  const other = cluster.nodes.find(node => node !== leaving && node !== cluster.leaderOf(1))!
  reply(cluster.ask(first, { kind: 'moveLeader', group: groupId(1), to: other.id }))
  reply(cluster.ask(first, merge(2, 3)))
  cluster.until(() => metaOf(first)!.shards.shards.length === 2, 30_000)
  t.equal(cluster.leaderOf(2), leaving)
})

t.test('a removed member that has restarted can still ask the other members', async t => {
  const cluster = new MiniCluster({ nodes: 2 })
  cluster.nodesMayEnd = true
  const [first, leaving] = cluster.nodes as [MiniNode, MiniNode]
  reply(cluster.ask(first, put('k', 'v')))
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === 1 && parcel.message.kind === 'append'
  order(first, { kind: 'removeMember', node: leaving.id, strict: false })
  leaving.kill()
  leaving.restart()
  first.put({ kind: 'peerUp', node: leaving.id })
  leaving.put({ kind: 'peerUp', node: first.id })
  cluster.run(50)
  order(leaving, { kind: 'updateMember', node: first.id, peerUrls: ['http://elsewhere'] })
  t.strictSame(metaOf(first)!.nodes[0]!.peerUrls, ['http://elsewhere'])
})

t.test('a removed member stays while another has yet to apply a split that counts on its vote', async t => {
  const cluster = new MiniCluster({ oracle: true })
  cluster.nodesMayEnd = true
  const [first, slow, leaving] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.run(1_000)
  t.equal(cluster.leaderOf(1), first)
  slow.storeDelay = 4_000
  reply(cluster.ask(first, write({ kind: 'delete', range: ALL, prevKv: false })))
  order(first, { kind: 'splitShard', at: utf8('m'), group: null })
  cluster.until(() => first.state.groups.has(groupId(2)))
  reply(cluster.ask(first, { kind: 'moveLeader', group: META_GROUP, to: slow.id }))
  order(first, { kind: 'removeMember', node: leaving.id, strict: false })
  cluster.until(() => votersIn(cluster) === '1,2')
  cluster.run(1_000)
  t.notOk(slow.state.groups.has(groupId(2)), 'the split waits behind the delete')
  t.strictSame(slow.state.rosterDuty.turnedAway, [])
  t.equal(leaving.fatal, null)
  slow.storeDelay = 1
  cluster.until(() => leaving.fatal !== null, 30_000)
  t.ok(cluster.ask(first, put('z', 'v')).ok)
})
