import t from 'tap'
import { groupId, LEVEL, nodeId, utf8, type NodeId } from '@kvorum/model'
import { joinAnswer, type Parcel } from '@kvorum/node'
import {
  decodeMetaCommand,
  encodeMetaCommand,
  NO_INCARNATION,
  rangesBetween,
  type MetaCommand,
} from '@kvorum/placement'
import { entriesTo, holdBack } from './heldBack.js'
import { reshape, split } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { leadWith } from './threeShards.js'

/** A member acts on an outdated view of who belongs to a shard. */

const FIRST = groupId(1)
type Three = [MiniNode, MiniNode, MiniNode]

function order(node: MiniNode, command: MetaCommand): void {
  reply(node.cluster.ask(node, { kind: 'meta', command: encodeMetaCommand(command) }))
}

const move = (before: bigint[], nodes: bigint[]): MetaCommand => ({
  kind: 'placeShard',
  group: FIRST,
  before: before.map(nodeId),
  nodes: nodes.map(nodeId),
  override: false,
})

function placed(nodes: number, replicas: number): MiniCluster {
  const cluster = new MiniCluster({ nodes, replicas, oracle: true })
  cluster.nodesMayEnd = true
  reply(cluster.ask(cluster.nodes[0]!, put('k', 'v')))
  cluster.run(500)
  return cluster
}

void t.test(
  'a late report of a move does not shut out the removed member that has the only copy',
  async t => {
    const cluster = placed(3, 1)
    const [first, holder] = cluster.nodes as Three
    cluster.isLost = parcel =>
      parcel.kind === 'request' &&
      parcel.request.kind === 'meta' &&
      decodeMetaCommand(parcel.request.command).kind === 'shardPlaced'
    order(first, move([1n], [2n]))
    cluster.run(1_000)
    holder.kill()
    cluster.run(1_000)
    first.request({
      kind: 'meta',
      command: encodeMetaCommand({ kind: 'removeMember', node: holder.id, strict: true }),
    })
    cluster.isLost = () => false
    const report = encodeMetaCommand({ kind: 'shardPlaced', group: FIRST, nodes: [holder.id], index: 100 })
    t.match(cluster.ask(first, { kind: 'meta', command: report }), { error: { code: 'shardBusy' } })
    cluster.run(100)
    t.match(cluster.ask(first, { kind: 'meta', command: report }), { error: { code: 'memberNotFound' } })
    cluster.run(2_000)
    holder.restart()
    order(first, { ...move([2n], [3n]), override: true } as MetaCommand)
    cluster.run(3_000)
    t.equal(pairs(cluster.ask(first, get(ALL))).length, 1)
  },
)

void t.test('a member that is removed during a split stays until the right half has let it go', async t => {
  const cluster = placed(3, 2)
  const [first, removed, third] = cluster.nodes as Three
  leadWith(third, 0)
  leadWith(first, 1)
  const replies = holdBack(cluster, (parcel, to) => to === third.id && parcel.kind === 'reply')
  const entries = holdBack(cluster, entriesTo(removed.id, 2))
  reply(cluster.ask(third, split('m')))
  cluster.until(() => cluster.leaderOf(2) !== undefined)
  order(third, { kind: 'removeMember', node: removed.id, strict: true })
  cluster.run(3_000)
  for (const held of [replies, entries]) held.release()
  cluster.until(() => removed.fatal !== null)
  t.match(cluster.ask(first, put('x', 'v')), { ok: true })
})

void t.test('a configuration that was never committed does not keep a replica that has moved', async t => {
  const cluster = placed(4, 3)
  const [first, second] = cluster.nodes as Three
  leadWith(first, 1)
  cluster.isLost = (parcel, to) => entriesTo(to, 1)(parcel, to)
  for (let count = 0; count < 30; count++) first.request(put('k', 'lost'))
  order(second, move([1n, 2n, 3n], [2n, 3n, 4n]))
  cluster.until(() => first.log.get(FIRST)!.some(({ kind }) => kind === 'config'))
  first.kill()
  cluster.isLost = () => false
  cluster.run(3_000)
  first.restart()
  cluster.run(3_000)
  t.notOk(first.state.groups.has(FIRST))
})

void t.test('a member that rebuilds its store does not lead by the voters of an old split', async t => {
  const cluster = new MiniCluster({
    nodes: 1,
    oracle: true,
    limits: { snapshotEntries: 50, catchUpEntries: 50 },
  })
  const founder = cluster.nodes[0]!
  reshape(cluster, split('m'), 2)
  for (const node of [2n, 3n].map(nodeId)) {
    const peerUrls = [`http://n${node}`]
    order(founder, { kind: 'addMember', node, peerUrls, learner: false, strict: false })
    cluster.join(joinAnswer(founder.state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }))
    cluster.run(2_000)
  }
  // Until the snapshots that were sent no longer hold the log.
  cluster.run(11_000)
  for (let count = 0; count < 300; count++) reply(cluster.ask(founder, put('x', 'v')))
  founder.kill()
  founder.rows.clear()
  const news = holdBack(cluster, parcel => parcel.kind === 'raft' && parcel.group === 2)
  founder.restart()
  cluster.run(3_000)
  t.not(founder.state.groups.get(groupId(2))!.raft!.role, 'leader')
  news.release()
  for (const { id } of cluster.nodes.slice(1)) founder.put({ kind: 'peerUp', node: id })
  cluster.run(3_000)
  t.match(pairs(cluster.ask(founder, get(ALL))), ['x=v'])
})

void t.test('the meta group keeps a removed member while its leader lacks a shard', async t => {
  const limits = { snapshotEntries: 5, catchUpEntries: 5 }
  const cluster = new MiniCluster({ nodes: 4, ranges: rangesBetween([utf8('z')]), oracle: true, limits })
  cluster.nodesMayEnd = true
  const [behind, second, removed] = cluster.nodes as Three
  const right = 3
  const counts = ({ state }: MiniNode, group: number): boolean =>
    state.groups.get(groupId(group))!.raft!.config.replicas.some(({ node }) => node === removed.id)
  const lost = { toBehind: true, ofRight: false }
  cluster.run(500)
  leadWith(behind, 0)
  leadWith(second, 1)
  cluster.isLost = (parcel, to) =>
    parcel.kind === 'raft' &&
    ((lost.toBehind && to === behind.id && parcel.group === FIRST) ||
      (lost.ofRight && parcel.group === right && parcel.message.kind === 'append'))
  reply(cluster.ask(second, split('m')))
  cluster.run(500)
  lost.ofRight = true
  order(behind, { kind: 'removeMember', node: removed.id, strict: false })
  cluster.until(() => !counts(second, 1) && !counts(behind, 2))
  for (let count = 0; count < 50; count++) reply(cluster.ask(second, put('a', 'v')))
  cluster.run(1_000)
  // The snapshot is from after the split, so it does not bring the right half.
  lost.toBehind = false
  cluster.until(() => behind.state.groups.has(groupId(right)))
  cluster.run(500)
  t.ok(counts(second, right), 'the right half still counts the member')
  t.ok(counts(behind, 0), 'so does the meta group')
  lost.ofRight = false
  cluster.until(() => removed.fatal !== null && !counts(behind, 0), 30_000)
  t.match(cluster.ask(behind, put('x', 'v')), { ok: true })
})

function addTo(cluster: MiniCluster, id: bigint, learner: boolean): MiniNode {
  const founder = cluster.nodes[0]!
  const peerUrls = [`http://n${id}`]
  order(founder, { kind: 'addMember', node: nodeId(id), peerUrls, learner, strict: false })
  const added = cluster.join(
    joinAnswer(founder.state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }),
  )
  cluster.run(1_000)
  return added
}

for (const isPromoted of [false, true]) {
  const who = isPromoted ? 'a new leader of the meta group' : 'a learner'
  void t.test(`${who} does not send away a removed member that its replica has never heard of`, async t => {
    const cluster = new MiniCluster({ nodes: 1, ranges: rangesBetween([utf8('m')]), oracle: true })
    cluster.nodesMayEnd = true
    const founder = cluster.nodes[0]!
    const behind = addTo(cluster, 2n, true)
    const missesNews = (parcel: Parcel, to: NodeId): boolean =>
      parcel.kind === 'raft' && to === behind.id && (parcel.group > 0 || !isPromoted)
    cluster.isLost = missesNews
    if (isPromoted) order(founder, { kind: 'promoteMember', node: behind.id, strict: false })
    const removed = addTo(cluster, 3n, false)
    if (isPromoted) leadWith(behind, 0)
    // The shards need its vote to let it go.
    cluster.isLost = (parcel, to) => missesNews(parcel, to) || entriesTo(removed.id, 1)(parcel, to)
    order(founder, { kind: 'removeMember', node: removed.id, strict: false })
    cluster.run(2_000)
    t.strictSame(behind.state.rosterDuty.turnedAway, [])
    t.equal(removed.fatal, null)
    cluster.isLost = () => false
    cluster.until(() => removed.fatal !== null, 30_000)
    t.match(cluster.ask(founder, put('a', 'v')), { ok: true })
  })
}

void t.test('a voter that knows of a removed member only from a roster does not send it away', async t => {
  const cluster = new MiniCluster()
  cluster.nodesMayEnd = true
  const [first, second, behind] = cluster.nodes as Three
  cluster.run(500)
  const missesNews = (parcel: Parcel, to: NodeId): boolean => parcel.kind === 'raft' && to === behind.id
  cluster.isLost = missesNews
  const removed = addTo(cluster, 4n, false)
  cluster.isLost = (parcel, to) => missesNews(parcel, to) || entriesTo(second.id, 1)(parcel, to)
  order(first, { kind: 'removeMember', node: removed.id, strict: false })
  cluster.run(500)
  t.strictSame(behind.state.roster.removed, [removed.id])
  t.strictSame(behind.state.rosterDuty.turnedAway, [])
  cluster.isLost = () => false
  cluster.until(() => behind.state.rosterDuty.turnedAway.length === 1 && removed.fatal !== null, 30_000)
})

void t.test('a voter that is still empty stays until its shard has moved away', async t => {
  const limits = { snapshotEntries: 5, catchUpEntries: 5 }
  const cluster = new MiniCluster({ nodes: 4, replicas: 3, oracle: true, limits })
  const [first, second, empty] = cluster.nodes as Three
  const right = groupId(2)
  cluster.run(500)
  const losing = (groups: readonly number[]): void => {
    cluster.isLost = (parcel, to) => to >= empty.id && parcel.kind === 'raft' && groups.includes(parcel.group)
  }
  losing([1, 2])
  reply(cluster.ask(first, split('m')))
  for (let count = 0; count < 50; count++) reply(cluster.ask(first, put('a', 'v')))
  cluster.run(500)
  losing([2])
  cluster.until(() => empty.state.groups.has(right))
  order(first, { ...move([1n, 2n, 3n], [1n, 2n, 4n]), group: right } as MetaCommand)
  cluster.run(500)
  first.kill()
  losing([])
  cluster.run(3_000)
  t.match(cluster.ask(second, put('x', 'v')), { ok: true })
  cluster.until(() => !empty.state.groups.has(right))
})
