import t, { type Test } from 'tap'
import {
  groupId,
  isAbsorb,
  LEVEL,
  nodeId,
  pointRange,
  toKeyString,
  utf8,
  type StoreAnswer,
} from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION, type MetaCommand } from '@kvorum/placement'
import type { Message } from '@kvorum/raft'
import { isPromised } from '#src/consensus/withheld.js'
import type { Group } from '#src/state/state.js'
import type { Parcel } from '#src/state/types.js'
import { entriesTo, type Matcher } from './heldBack.js'
import { merge, reshape, split, startsAt, untilShards, valuesAt } from './merges.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { get, pairs, put, reply } from './requests.js'
import { leadWith, ledByFirst, threeShards, write, type Led } from './threeShards.js'

/** One member is lost for good at the worst moment, and the other two still have everything. */

const SHORT_LOG = { limits: { snapshotEntries: 5, catchUpEntries: 2, flushAfterMs: 5 } }

const replica = ({ state }: MiniNode, group: number): Group => state.groups.get(groupId(group))!

const isOf = (parcel: Parcel, group: number): boolean => 'group' in parcel && parcel.group === group

function writeMany({ cluster, leader }: Led, key: string): void {
  for (let round = 0; round < 30; round++) reply(cluster.ask(leader, put(key, `${round}`)))
  cluster.run(50)
}

/** The third member has the split in its log, and never hears that it is committed. The other one skips it by a snapshot. */
function splitWithOneRightHalf(): Led {
  const led = ledByFirst(SHORT_LOG)
  const { cluster, leader, other, third } = led
  cluster.isLost = (parcel, to) => to === other.id && isOf(parcel, 1)
  writeMany(led, 'e')
  const isSplit = (): boolean => leader.state.groups.has(groupId(4))
  cluster.isLost = (parcel, to) =>
    isOf(parcel, 4) || (isOf(parcel, 1) && (to === other.id || (to === third.id && isSplit())))
  reply(cluster.ask(leader, split('d')))
  cluster.until(isSplit)
  cluster.isLost = (parcel, to) => isOf(parcel, 4) || (to === third.id && isOf(parcel, 1))
  cluster.until(() => replica(other, 1).machine.shard?.epoch === 2)
  writeMany(led, 'a')
  return led
}

t.test('a split that only one member has applied survives the loss of that member', async t => {
  const { cluster, leader, other, third } = splitWithOneRightHalf()
  t.notOk(third.state.groups.has(groupId(4)), 'the right half is on one member')
  leader.kill()
  cluster.isLost = () => false
  untilShards(cluster, 4)
  t.equal(valuesAt(other), 'a=29 e=29')
})

t.test('the left half keeps its log only until a majority has the right half', async t => {
  const led = splitWithOneRightHalf()
  const kept = (): number => replica(led.leader, 1).machine.applied - replica(led.leader, 1).raft!.base.index
  t.ok(kept() > 30)
  led.cluster.isLost = () => false
  untilShards(led.cluster, 4)
  // A snapshot that was sent holds the log for ten seconds, too.
  led.cluster.run(11_000)
  writeMany(led, 'a')
  t.ok(kept() < 10)
})

t.test('a member with an old map keeps its log if a merge and a split have cancelled out', async t => {
  const led = ledByFirst(SHORT_LOG)
  const { cluster, leader, other } = led
  reshape(cluster, merge(2, 3), 2)
  cluster.isLost = (parcel, to) =>
    isOf(parcel, 4) || (to === other.id && (isOf(parcel, 0) || isOf(parcel, 1)))
  writeMany(led, 'a')
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => startsAt(leader).length === 1)
  reply(cluster.ask(leader, split('h')))
  cluster.until(() => startsAt(leader).length === 2)
  cluster.isLost = (parcel, to) => isOf(parcel, 4) || (to === other.id && isOf(parcel, 0))
  cluster.until(() => replica(other, 1).machine.shard?.epoch === 4)
  const { applied } = replica(other, 1).machine
  cluster.run(500)
  writeMany(led, 'a')
  t.ok(replica(other, 1).raft!.base.index <= applied)
})

t.test('the left half gives its log up when the disk is low', async t => {
  const { cluster, leader } = splitWithOneRightHalf()
  const { raft } = replica(leader, 1)
  const before = raft!.base.index
  leader.disk = 'low'
  cluster.until(() => {
    leader.request(put('a', 'more'))
    return raft!.base.index > before
  })
  t.ok(raft!.base.index > before + 30)
})

function order(node: MiniNode, command: MetaCommand): void {
  reply(node.cluster.ask(node, { kind: 'meta', command: encodeMetaCommand(command) }))
}

function addMember(leader: MiniNode): MiniNode {
  const { cluster, state } = leader
  const node = nodeId(BigInt(cluster.nodes.length + 1))
  const peerUrls = [`http://n${node}`]
  order(leader, { kind: 'addMember', node, peerUrls, learner: false, strict: false })
  return cluster.join(joinAnswer(state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }))
}

/** As above, with a single shard before. The right half has a leader, but its snapshot for the other member is slow. */
function splitWithSlowSnapshot(options: MiniOptions): Led {
  const cluster = new MiniCluster({ oracle: true, ...SHORT_LOG, ...options })
  const [leader, other, third] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  const led = { cluster, leader, other, third }
  cluster.until(() => cluster.leaderOf(0) === leader && cluster.leaderOf(1) === leader)
  const isSplit = (): boolean => leader.state.groups.has(groupId(2))
  cluster.isLost = (parcel, to) => isOf(parcel, 1) && (to === other.id || (to === third.id && isSplit()))
  writeMany(led, 'e')
  order(leader, { kind: 'splitShard', at: utf8('d'), group: null })
  cluster.until(isSplit)
  cluster.isLost = (parcel, to) => isRightSnapshot(parcel) || (to === third.id && isOf(parcel, 1))
  cluster.until(() => cluster.leaderOf(2) === leader && replica(other, 1).machine.shard?.epoch === 2)
  writeMany(led, 'a')
  return led
}

const isRightSnapshot = (parcel: Parcel): boolean => parcel.kind === 'snapshotPull' && isOf(parcel, 2)

t.test('the left half does not move away from the second copy of the right half', async t => {
  const { cluster, leader, other } = splitWithSlowSnapshot({ nodes: 4, replicas: 3 })
  const [before, nodes] = [[1n, 2n, 3n].map(nodeId), [1n, 2n, 4n].map(nodeId)]
  order(leader, { kind: 'placeShard', group: groupId(1), before, nodes, override: false })
  cluster.run(3_000)
  leader.kill()
  cluster.isLost = () => false
  cluster.run(5_000)
  t.equal(valuesAt(other), 'a=29 e=29')
  leader.restart()
  cluster.until(() => replica(other, 1).raft!.config.replicas.every(({ node }) => nodes.includes(node)))
})

t.test('a new member, whose log begins after the split, does not lead the left half too early', async t => {
  const { cluster, leader, other } = splitWithSlowSnapshot({})
  const newcomer = addMember(leader)
  cluster.run(3_000)
  cluster.ask(leader, { kind: 'moveLeader', group: groupId(1), to: newcomer.id })
  cluster.isLost = isRightSnapshot
  cluster.run(1_000)
  leader.kill()
  cluster.isLost = () => false
  cluster.run(5_000)
  t.equal(valuesAt(other), 'a=29 e=29')
  leadWith(newcomer, 1)
})

t.test('a shard is not merged away while its log is needed for a split', async t => {
  const { cluster, leader, other } = ledByFirst(SHORT_LOG)
  cluster.isLost = parcel => isOf(parcel, 4)
  reply(cluster.ask(leader, split('k')))
  cluster.until(() => startsAt(leader).length === 4)
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.run(1_000)
  t.same(startsAt(other), ['', 'h', 'k', 'p'])
  cluster.isLost = () => false
  untilShards(cluster, 3)
  t.same(startsAt(other), ['', 'k', 'p'])
})

/** The other member has only the left shard up to date, and the third only the right one. */
function mergeWithSplitMajority(): Led {
  const led = ledByFirst(SHORT_LOG)
  const { cluster, leader, other, third } = led
  cluster.isLost = (parcel, to) => entriesTo(other.id, 2)(parcel, to) || entriesTo(third.id, 1)(parcel, to)
  reply(cluster.ask(leader, put('a', 'left')))
  reply(cluster.ask(leader, put('k', 'right')))
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => leader.log.get(groupId(1))!.some(({ data }) => isAbsorb(data)))
  return led
}

t.test('a member without the frozen shard does not help to commit its merge', async t => {
  const { cluster, leader, other } = mergeWithSplitMajority()
  cluster.run(2_000)
  t.same(startsAt(other), ['', 'h', 'p'])
  leader.kill()
  cluster.isLost = () => false
  untilShards(cluster, 2)
  t.equal(valuesAt(other), 'a=left k=right')
})

t.test('it does so once it has heard nothing of that shard for long', async t => {
  const { cluster, other, third } = mergeWithSplitMajority()
  cluster.isLost = (parcel, to) => (to === other.id && isOf(parcel, 2)) || entriesTo(third.id, 1)(parcel, to)
  cluster.until(() => startsAt(other).length === 2)
  cluster.isLost = () => false
  untilShards(cluster, 2)
  t.equal(valuesAt(other), 'a=left k=right')
})

const DELETE_A = write({ kind: 'delete', range: { start: utf8('a'), end: utf8('b') }, prevKv: false })
const DELETE_H = write({ kind: 'delete', range: { start: utf8('h'), end: utf8('i') }, prevKv: false })

/** The other member's store has stalled in the second shard before that was split, so it has no fourth shard. */
function splitBehindStalledStore(): Led {
  const led = ledByFirst()
  const { cluster, leader, other } = led
  other.storeDelay = 20_000
  reply(cluster.ask(leader, DELETE_H))
  cluster.run(100)
  other.storeDelay = 1
  reply(cluster.ask(leader, put('m', 'right')))
  reply(cluster.ask(leader, split('k')))
  cluster.until(() => startsAt(leader).length === 4)
  return led
}

function mergesOnlyAfterStall(t: Test, { cluster, leader, other, third }: Led, left: number): void {
  const shards = startsAt(leader).length
  cluster.isLost = entriesTo(third.id, left)
  reply(cluster.ask(leader, merge(left, 4)))
  cluster.run(15_000)
  t.equal(startsAt(leader).length, shards, 'only the leader could apply the merge')
  t.notOk(replica(other, 4)?.raft, 'the store is still stalled')
  cluster.until(() => startsAt(leader).length === shards - 1, 30_000)
  leader.kill()
  cluster.isLost = () => false
  untilShards(cluster, shards - 1)
  t.equal(valuesAt(other), 'm=right')
}

t.test('a member whose store is stalled does not give up on the frozen shard', async t => {
  mergesOnlyAfterStall(t, splitBehindStalledStore(), 2)
})

t.test('nor if the stall is in a shard that has been merged away since', async t => {
  const led = splitBehindStalledStore()
  reply(led.cluster.ask(led.leader, merge(1, 2)))
  led.cluster.until(() => startsAt(led.leader).length === 3)
  mergesOnlyAfterStall(t, led, 1)
})

/** Stalls the first read of the store that is for exactly these groups. */
function stallRead(
  node: MiniNode,
  groups: readonly number[],
  when: (answer: StoreAnswer) => boolean = () => true,
): void {
  const deliver = node.put.bind(node)
  node.put = (input, delay) => {
    const isHit =
      input.kind === 'fetched' &&
      node.state.tasks.get(input.id)?.groups.join() === groups.join() &&
      when(input.answer)
    if (isHit) node.put = deliver
    deliver(input, isHit ? 20_000 : delay)
  }
}

const STALLED_READS = { 'is searching its store': [], 'is loading the right shard': [4] }

for (const [name, groups] of Object.entries(STALLED_READS))
  t.test(`nor if it has restarted and ${name}`, async t => {
    const led = ledByFirst()
    const { cluster, leader, other } = led
    reply(cluster.ask(leader, put('m', 'right')))
    // Its map lacks the right shard, so only the search can find that.
    cluster.isLost = entriesTo(other.id, 0)
    reply(cluster.ask(leader, split('k')))
    cluster.run(5_000)
    other.kill()
    cluster.isLost = () => false
    stallRead(other, groups)
    other.restart()
    cluster.run(500)
    mergesOnlyAfterStall(t, led, 2)
  })

/** The other member skips a split by a snapshot, and hears nothing of the fourth shard. */
function splitSkippedBySnapshot(options: MiniOptions = {}): Led {
  const led = ledByFirst({ ...SHORT_LOG, ...options })
  const { cluster, leader, other } = led
  reply(cluster.ask(leader, put('m', 'right')))
  cluster.isLost = (parcel, to) => to === other.id && (isOf(parcel, 2) || isOf(parcel, 4))
  reply(cluster.ask(leader, split('k')))
  cluster.until(() => startsAt(leader).length === 4)
  for (let round = 0; round < 30; round++) reply(cluster.ask(leader, DELETE_H))
  cluster.run(50)
  cluster.isLost = (parcel, to) => to === other.id && isOf(parcel, 4)
  cluster.until(() => replica(other, 2).machine.shard?.epoch === 2)
  cluster.run(500)
  return led
}

t.test('nor if it cannot open the right shard before it has loaded another', async t => {
  const led = splitSkippedBySnapshot()
  const { cluster, other } = led
  other.kill()
  cluster.isLost = () => false
  stallRead(other, [3])
  other.restart()
  cluster.run(500)
  mergesOnlyAfterStall(t, led, 2)
})

t.test('nor if it is still looking up which replicas have moved away', async t => {
  const led = splitSkippedBySnapshot({ replicas: 3 })
  const { cluster, other } = led
  other.kill()
  cluster.isLost = () => false
  stallRead(other, [0], () => other.state.replicas.marks === 'reading')
  other.restart()
  cluster.run(500)
  mergesOnlyAfterStall(t, led, 2)
})

t.test('nor if it is still deleting an old replica of the same keys', async t => {
  const led = ledByFirst(SHORT_LOG)
  const { cluster, leader, other } = led
  reply(cluster.ask(leader, put('m', 'right')))
  cluster.isLost = (parcel, to) => to === other.id && (isOf(parcel, 1) || isOf(parcel, 2))
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => startsAt(leader).length === 2)
  reply(cluster.ask(leader, split('h')))
  cluster.until(() => startsAt(leader).length === 3)
  for (let round = 0; round < 30; round++) reply(cluster.ask(leader, DELETE_A))
  cluster.run(50)
  stallRead(other, [], ({ pages }) =>
    pages.some(({ rows }) => rows.some(({ key }) => toKeyString(key).startsWith('Cm'))),
  )
  cluster.isLost = () => false
  cluster.until(() => replica(other, 1).machine.shard?.epoch === 3)
  mergesOnlyAfterStall(t, led, 1)
})

t.test('a member does not give up on the frozen shard because of a short election there', async t => {
  const { cluster, leader, other, third } = mergeWithSplitMajority()
  const { isLost } = cluster
  cluster.run(10_000)
  cluster.isLost = (parcel, to) => (to === other.id && isOf(parcel, 2)) || entriesTo(third.id, 1)(parcel, to)
  cluster.until(() => replica(other, 2).raft!.leader === 0)
  cluster.run(leader.state.options.electionTimeoutMs)
  cluster.isLost = isLost
  cluster.run(1_000)
  t.same(startsAt(leader), ['', 'h', 'p'])
})

t.test('a member does not help to commit a merge while its right shard waits for an earlier one', async t => {
  const { cluster, leader, other, third } = ledByFirst(SHORT_LOG)
  // Without the new map, the other member does not find out that it has missed the first merge.
  const missesFirst: Matcher = (parcel, to) => [0, 3].some(group => entriesTo(other.id, group)(parcel, to))
  cluster.isLost = missesFirst
  reply(cluster.ask(leader, put('x', 'last')))
  reply(cluster.ask(leader, merge(2, 3)))
  cluster.until(() => startsAt(leader).length === 2)
  cluster.isLost = (parcel, to) => missesFirst(parcel, to) || entriesTo(third.id, 1)(parcel, to)
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.run(2_000)
  t.ok(replica(other, 2).raft!.stable > replica(other, 2).machine.applied + 1, 'it has logged the freeze')
  t.same(startsAt(leader), ['', 'h'])
  leader.kill()
  cluster.isLost = () => false
  untilShards(cluster, 1)
  t.equal(valuesAt(other), 'x=last')
})

t.test('a member that has missed a merge does not help to commit while it replays its log', async t => {
  const { cluster, leader, other, third } = ledByFirst()
  cluster.isLost = (parcel, to) => [0, 2].some(group => entriesTo(other.id, group)(parcel, to))
  other.storeDelay = 60_000
  reply(cluster.ask(leader, put('a', 'old')))
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => other.log.get(groupId(1))!.some(({ data }) => isAbsorb(data)))
  cluster.isLost = (parcel, to) =>
    [0, 2].some(group => entriesTo(other.id, group)(parcel, to)) || entriesTo(third.id, 1)(parcel, to)
  other.kill()
  other.storeDelay = 200
  other.restart()
  const write = leader.request(put('a', 'new'))
  cluster.run(3_000)
  t.equal(replica(other, 1).raft?.leader, replica(leader, 1).replica)
  t.notOk(leader.results.has(write), 'only the leader could apply it')
  cluster.isLost = () => false
  t.ok(leader.resultOf(write).ok)
})

t.test('a member keeps the frozen shard for a merge that it has proposed, also after a restart', async t => {
  const { cluster, leader } = mergeWithSplitMajority()
  t.ok(isPromised(leader.state, replica(leader, 2)))
  cluster.isLost = () => true
  leader.kill()
  leader.restart()
  cluster.run(100)
  t.ok(isPromised(leader.state, replica(leader, 2)))
})

t.test('a merge waits for a new member that votes in the left shard and lacks the right one', async t => {
  const cluster = threeShards({ nodes: 1 })
  const leader = cluster.nodes[0]!
  cluster.isLost = isRightSnapshot
  addMember(leader)
  cluster.until(() => replica(leader, 1).raft!.config.voters.length === 2)
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.run(1_000)
  t.ok(cluster.ask(leader, put('a', 'left')).ok, 'both shards take writes meanwhile')
  t.ok(cluster.ask(leader, put('k', 'right')).ok)
  cluster.isLost = () => false
  untilShards(cluster, 2)
  t.equal(valuesAt(leader), 'a=left k=right')
})

const votersOf = (node: MiniNode, group: number): number => replica(node, group).raft!.config.voters.length

function staysInRightShard(t: Test, { cluster, leader, other, third }: Led): void {
  cluster.nodesMayEnd = true
  order(leader, { kind: 'removeMember', node: third.id, strict: false })
  cluster.run(1_000)
  t.equal(votersOf(leader, 3), 2)
  t.equal(votersOf(leader, 2), 3)
  cluster.isLost = () => false
  cluster.until(() => startsAt(other).length === 2 && votersOf(other, 1) === 2)
}

t.test('during a merge, a removed member leaves the left shard first', async t => {
  const led = ledByFirst()
  const { cluster, leader, other, third } = led
  cluster.isLost = (parcel, to) => entriesTo(other.id, 1)(parcel, to) || entriesTo(third.id, 1)(parcel, to)
  reply(cluster.ask(leader, merge(1, 2)))
  staysInRightShard(t, led)
})

t.test('it also stays in the right shard while the left one has no leader', async t => {
  const led = ledByFirst()
  const { cluster, leader } = led
  cluster.isLost = parcel => isOf(parcel, 1)
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => cluster.leaderOf(1) === undefined)
  staysInRightShard(t, led)
})

t.test('a merge waits until a member that has left the right shard has left the other too', async t => {
  const { cluster, leader, other, third } = ledByFirst()
  cluster.nodesMayEnd = true
  cluster.isLost = entriesTo(other.id, 1)
  order(leader, { kind: 'removeMember', node: third.id, strict: false })
  cluster.until(() => replica(leader, 2).raft!.config.replicas.length === 2)
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.run(1_000)
  t.ok(cluster.ask(leader, put('k', 'right')).ok, 'the right shard is not frozen')
  cluster.isLost = () => false
  cluster.until(() => startsAt(other).length === 2)
})

t.test('a member that has missed a merge does not help to remove the second copy', async t => {
  const { cluster, leader, other, third } = ledByFirst()
  cluster.nodesMayEnd = true
  cluster.isLost = (parcel, to) => [0, 2].some(group => entriesTo(other.id, group)(parcel, to))
  reply(cluster.ask(leader, merge(1, 2)))
  cluster.until(() => other.log.get(groupId(1))!.some(({ data }) => isAbsorb(data)))
  order(leader, { kind: 'removeMember', node: third.id, strict: false })
  cluster.run(10_000)
  t.equal(replica(leader, 1).raft!.config.replicas.length, 3)
  cluster.isLost = () => false
  cluster.until(() => replica(leader, 1).raft!.config.replicas.length === 2)
})

function loseState(node: MiniNode): void {
  for (const [key, row] of node.rows)
    if (row.key[0] === 'C'.charCodeAt(0)) node.rows.set(key, { ...row, value: utf8('damaged') })
  node.kill()
  node.restart()
  node.cluster.until(() => {
    node.request(get(pointRange(utf8('a')), true))
    return replica(node, 1)?.raft?.lost === true
  })
}

t.test('a replica without a state does not help to commit a write', async t => {
  const { cluster, leader, other, third } = ledByFirst()
  reply(cluster.ask(leader, put('a', 'old')))
  cluster.run(200)
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  loseState(other)
  third.kill()
  const write = leader.request(put('a', 'new'))
  cluster.run(2_000)
  t.notOk(leader.results.has(write), 'only the leader could apply it')
  cluster.isLost = () => false
  cluster.until(() => leader.results.has(write))
  t.match(pairs(cluster.ask(other, get(pointRange(utf8('a'))))), ['a=new@'])
})

t.test(
  'a replica that loses its state during a change of members does not help to remove the second copy',
  async t => {
    const { cluster, leader, other, third } = ledByFirst()
    cluster.nodesMayEnd = true
    reply(cluster.ask(leader, put('a', 'old')))
    cluster.run(200)
    const isSnapshot = (parcel: Parcel): boolean =>
      parcel.kind === 'raft' && parcel.message.kind === 'snapshot'
    cluster.isLost = (parcel, to) => isSnapshot(parcel) || entriesTo(other.id, 1)(parcel, to)
    order(leader, { kind: 'removeMember', node: third.id, strict: false })
    cluster.until(() => replica(leader, 1).raft!.config.outgoing.length > 0)
    loseState(other)
    cluster.isLost = isSnapshot
    cluster.run(10_000)
    t.equal(replica(leader, 1).raft!.config.replicas.length, 3)
    cluster.isLost = () => false
    cluster.until(() => replica(leader, 1).raft!.config.replicas.length === 2, 30_000)
    t.equal(valuesAt(other), 'a=old')
  },
)

t.test('a leader keeps its log while it commits with a replica that has no state', async t => {
  const led = ledByFirst({ limits: { snapshotEntries: 1, catchUpEntries: 0, flushAfterMs: 5 } })
  const { cluster, leader, other, third } = led
  reply(cluster.ask(leader, put('a', 'old')))
  cluster.run(200)
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.message.kind === 'snapshot'
  loseState(other)
  third.kill()
  leader.kill()
  leader.restart()
  // The replica without a state gives in, and takes the first entry of the new term.
  const { lastIndex } = replica(third, 1).raft!
  cluster.until(() => (replica(leader, 1)?.machine.applied ?? 0) > lastIndex, 30_000)
  cluster.run(200)
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  third.restart()
  cluster.run(2_000)
  leader.kill()
  cluster.isLost = () => false
  cluster.run(5_000)
  t.equal(valuesAt(other), 'a=old')
})

t.test('a follower keeps the entry that it has committed with a leader that has no state', async t => {
  const led = ledByFirst({ limits: { snapshotEntries: 1, catchUpEntries: 0, flushAfterMs: 5 } })
  const { cluster, leader, other, third } = led
  reply(cluster.ask(leader, put('a', 'old')))
  cluster.run(200)
  const isMessage = (parcel: Parcel, kind: Message['kind']): boolean =>
    parcel.kind === 'raft' && parcel.message.kind === kind
  cluster.isLost = parcel => isMessage(parcel, 'snapshot')
  loseState(other)
  third.kill()
  leader.kill()
  leader.restart()
  cluster.isLost = (parcel, to) =>
    isMessage(parcel, 'timeoutNow') || (to === other.id && isMessage(parcel, 'preVote'))
  const { lastIndex } = replica(third, 1).raft!
  cluster.until(() => (replica(leader, 1)?.machine.applied ?? 0) > lastIndex, 30_000)
  cluster.run(200)
  t.equal(replica(other, 1).raft!.role, 'leader')
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  cluster.until(() => cluster.leaderOf(1) === leader)
  third.restart()
  cluster.run(2_000)
  leader.kill()
  cluster.isLost = () => false
  cluster.run(5_000)
  t.equal(valuesAt(other), 'a=old')
})
