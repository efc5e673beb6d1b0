import { crc32 } from 'node:zlib'
import t, { type Test } from 'tap'
import { ALL_KEYS, groupId, leaseId, nodeId, utf8, type NodeId, type StoreHash } from '@kvorum/model'
import { statusOf, type MaintenanceOptions } from '@kvorum/node'
import { rangesBetween } from '@kvorum/placement'
import { createChecking, isUnchecked } from '#src/state/checking.js'
import { verdictOf } from '#src/upkeep/comparison.js'
import { judgeHashes } from '#src/upkeep/hashVerdict.js'
import { NO_MAINTENANCE } from '#src/state/maintenance.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put, reply } from './requests.js'
import { watch } from './watching.js'

const id = (n: number): NodeId => nodeId(BigInt(n))
const hashed = (hash: number, rest: Partial<StoreHash> = {}): StoreHash => ({
  hash,
  revision: 10,
  compactRevision: 2,
  applied: 50,
  digest: 1,
  epoch: 1,
  ...rest,
})
const judge = (own: StoreHash, others: (StoreHash | null)[], voters = others.length + 1) => {
  const { differing, confirmed, unknown } = judgeHashes(
    { node: id(1), hash: own },
    new Map(others.map((hash, i) => [id(i + 2), hash])),
    new Set(Array.from({ length: voters }, (_, i) => id(i + 1))),
  )
  return { differing: differing.map(Number), confirmed, unknown: unknown.map(Number) }
}

t.test('the verdict: most voters are right, and who says nothing is unknown', async t => {
  const fine = { differing: [], confirmed: true, unknown: [] }
  t.strictSame(judge(hashed(7), []), fine, 'alone')
  t.strictSame(judge(hashed(7), [hashed(7), hashed(7)]), fine)
  t.strictSame(judge(hashed(7), [hashed(7), null]), { ...fine, unknown: [3] })
  t.strictSame(judge(hashed(7), [null, null]), { differing: [], confirmed: false, unknown: [2, 3] })
  t.strictSame(judge(hashed(7), [hashed(7), hashed(8)]), { ...fine, differing: [3] })
  t.strictSame(
    judge(hashed(8), [hashed(7), hashed(7)]),
    { differing: [1], confirmed: false, unknown: [] },
    'this one is the odd one',
  )
  t.strictSame(judge(hashed(7), [hashed(8)]), { differing: [2], confirmed: false, unknown: [] }, 'one to one')
  t.strictSame(judge(hashed(7), [hashed(8), null]), { differing: [2], confirmed: false, unknown: [3] })
})

t.test('the verdict: other revisions, or the keys before a split, are not comparable', async t => {
  for (const other of [{ revision: 9 }, { compactRevision: 3 }, { epoch: 2 }])
    t.strictSame(judge(hashed(7), [hashed(7), hashed(8, other)]), {
      differing: [],
      confirmed: true,
      unknown: [3],
    })
})

t.test('the verdict: equal positions need equal digests', async t => {
  const other = hashed(7, { digest: 2 })
  t.strictSame(judge(hashed(7), [hashed(7), other]), { differing: [3], confirmed: true, unknown: [] })
  t.strictSame(
    judge(hashed(7), [hashed(7), hashed(7, { digest: 2, applied: 51 })]),
    { differing: [], confirmed: true, unknown: [] },
    'at another position it says nothing',
  )
})

t.test('the verdict: a learner is judged and does not count', async t => {
  t.strictSame(judge(hashed(7), [hashed(7), hashed(8)], 2), { differing: [3], confirmed: true, unknown: [] })
  t.strictSame(judge(hashed(7), [null, hashed(7)], 2), { differing: [], confirmed: false, unknown: [2] })
})

t.test('the verdict: voters that joined after the others were asked are unknown', async t => {
  const cluster = new MiniCluster()
  cluster.run(100)
  const { state } = cluster.nodes[0]!
  const begunAlone = {
    own: hashed(7),
    failed: false,
    asked: [],
    answers: new Map(),
    busy: new Set<NodeId>(),
    foundBusy: false,
    patienceMs: 1,
    until: 1,
  }
  t.strictSame(verdictOf({ state }, state.groups.get(groupId(1))!, begunAlone), {
    differing: [],
    confirmed: false,
    unknown: [id(2), id(3)],
  })
})

/** Changes a value in the store behind the node's back, with a checksum that fits. */
function change(cluster: MiniCluster, node: MiniNode, key: string, sealed = true): void {
  cluster.until(() => node.state.overlay.activeBytes === 0 && node.state.flushing.out === null)
  const rowKey = Buffer.concat([Buffer.from('C'), utf8(key), Buffer.of(0, 1)])
  const row = node.rows.get(rowKey.toString('latin1')) ?? findRow(node, rowKey)
  const value = Buffer.from(row.value)
  value[value.length - 1]! ^= 1
  if (sealed) value.writeUInt32BE(crc32(value.subarray(4), crc32(row.key)), 0)
  Object.assign(row, { value })
}

function findRow(node: MiniNode, rowKey: Buffer) {
  const row = [...node.rows.values()].find(({ key }) => rowKey.equals(key))
  if (row === undefined) throw new Error('no such row')
  return row
}

const alarmsOf = (node: MiniNode) => statusOf(node.state, () => 0).alarms
const checked = (corruptCheck: Partial<MaintenanceOptions['corruptCheck']>): MiniCluster =>
  new MiniCluster({
    maintenance: { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, ...corruptCheck } },
  })

function filled(cluster: MiniCluster): MiniNode {
  const first = leader(cluster)
  for (let i = 0; i < 10; i++) cluster.ask(first, put(`k${i}`, 'value'))
  return first
}

t.test('from time to time: the member whose data was changed is named, and all are silent', async t => {
  for (const victim of ['follower', 'leader'] as const) {
    const cluster = checked({ everyMs: 500 })
    const first = filled(cluster)
    const odd = victim === 'leader' ? first : cluster.nodes.find(node => node !== first)!
    cluster.run(1_200)
    t.strictSame(alarmsOf(first), [], 'equal data is no alarm')
    change(cluster, odd, 'k3')
    cluster.until(() => cluster.nodes.every(node => alarmsOf(node).length > 0))
    for (const node of cluster.nodes) {
      t.strictSame(alarmsOf(node), [{ member: odd.id, alarm: 'corrupt' }], victim)
      t.match(cluster.ask(node, put('k', 'v')), { ok: false, error: { code: 'corrupt' } })
      t.match(cluster.ask(node, get(ALL_KEYS, true)), { ok: false, error: { code: 'corrupt' } })
    }
    cluster.run(2_000)
    t.equal(alarmsOf(first).length, 1, 'once')
  }
})

t.test('from time to time: one against one, the leader waits a while for the third', async t => {
  for (const comesBack of [true, false]) {
    const cluster = checked({ everyMs: 60_000 })
    const first = filled(cluster)
    const [sound, third] = cluster.nodes.filter(node => node !== first) as [MiniNode, MiniNode]
    change(cluster, first, 'k3')
    third.kill()
    shardOf(first).checking.everyAt = cluster.now
    cluster.until(() => first.notes.some(note => note.includes('too few answered to tell which is right')))
    cluster.run(6_000)
    t.strictSame(alarmsOf(first), [])
    if (comesBack) third.restart()
    cluster.until(() => alarmsOf(first).length > 0, 30_000)
    t.strictSame(alarmsOf(first), [{ member: (comesBack ? first : sound).id, alarm: 'corrupt' }])
  }
})

t.test('during the alarm an operator can still compare the members', async t => {
  const maintenance = { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, everyMs: 500 } }
  for (const shards of [{}, { ranges: rangesBetween([utf8('k5')]), oracle: true }]) {
    const cluster = new MiniCluster({ maintenance, ...shards })
    const first = filled(cluster)
    change(cluster, first, 'k3')
    cluster.until(() => cluster.nodes.every(node => alarmsOf(node).length > 0))
    const [own, one, other] = [first, ...cluster.nodes.filter(node => node !== first)].map(node => {
      const answer = reply(cluster.ask(node, { kind: 'hashKv', revision: 0 }))
      return answer.kind === 'hashed' ? answer.hash : null
    })
    t.equal(one, other)
    t.not(own, one)
  }
})

t.test('from time to time: no hash is no alarm; a damaged row is found by its checksum', async t => {
  const cluster = checked({ everyMs: 500 })
  const first = filled(cluster)
  const [lost, other] = cluster.nodes.filter(node => node !== first)
  cluster.until(() => lost!.state.groups.get(groupId(1))!.machine.shard!.revision === 11)
  change(cluster, lost!, 'k3')
  lost!.kill()
  cluster.until(
    () => first.notes.includes('Data check incomplete: some members could not be compared'),
    8_000,
  )
  t.strictSame(alarmsOf(first), [])
  change(cluster, other!, 'k3', false)
  cluster.until(() => other!.state.groups.get(groupId(1))!.quarantined !== null)
  t.strictSame(alarmsOf(first), [], 'it serves nothing, and the others go on')
})

t.test('after a compaction: compared once at its revision', async t => {
  const cluster = checked({ afterCompactionMs: 200 })
  const first = filled(cluster)
  const odd = cluster.nodes.find(node => node !== first)!
  cluster.run(1_000)
  const compact = (revision: number) => cluster.ask(first, { kind: 'compact', revision, physical: false })
  t.ok(compact(5).ok)
  const checking = first.state.groups.get(groupId(1))!.checking
  cluster.until(() => checking.comparedCompact === 5)
  change(cluster, odd, 'k3')
  cluster.run(1_000)
  t.strictSame(alarmsOf(first), [], 'there is nothing to compare')
  t.ok(compact(6).ok)
  cluster.until(() => alarmsOf(first).length > 0)
  t.strictSame(alarmsOf(first), [{ member: odd.id, alarm: 'corrupt' }])
})

t.test('a shard whose last write is older than the compaction is compared, too', async t => {
  const corruptCheck = { ...NO_MAINTENANCE.corruptCheck, atStart: true, afterCompactionMs: 200 }
  const ranges = rangesBetween([utf8('m')])
  const cluster = new MiniCluster({ ranges, oracle: true, maintenance: { corruptCheck } })
  for (const group of [0, 1, 2]) cluster.until(() => cluster.leaderOf(group) !== undefined)
  for (const key of ['z', 'a', 'b']) t.ok(cluster.ask(cluster.nodes[0]!, put(key, 'value')).ok, key)
  const newest = cluster.ask(cluster.nodes[0]!, get(ALL_KEYS))
  const revision = newest.ok ? newest.value.header.revision : 0
  t.ok(cluster.ask(cluster.nodes[0]!, { kind: 'compact', revision, physical: false }).ok)
  const second = (node: MiniNode) => node.state.groups.get(groupId(2))!
  const { shard } = second(cluster.leaderOf(2)!).machine
  t.ok(shard!.revision < revision, 'nothing was written there since')
  cluster.until(() => second(cluster.leaderOf(2)!).checking.comparedCompact === revision)
  for (const node of cluster.nodes)
    Object.assign(second(node).checking, createChecking(node.state.options.maintenance))
  cluster.until(() => cluster.nodes.every(node => second(node).checking.trusted))
})

function withSpreadLeaders(
  shards: number,
  checks: Partial<MaintenanceOptions['corruptCheck']>,
  nodes = 3,
): MiniCluster {
  const maintenance = { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, ...checks } }
  const ranges = rangesBetween(Array.from({ length: shards - 1 }, (_, i) => utf8(`k${100 + i}`)))
  const cluster = new MiniCluster({ nodes, ranges, oracle: true, maintenance })
  cluster.run(500)
  for (let group = 1; group <= shards; group++) {
    const to = cluster.nodes[group % nodes]!.id
    reply(cluster.ask(cluster.leaderOf(0)!, { kind: 'moveLeader', group: groupId(group), to }))
  }
  return cluster
}

const incompleteChecks = ({ nodes }: MiniCluster): number =>
  nodes.flatMap(({ notes }) => notes).filter(note => note.startsWith('Data check incomplete')).length

t.test('many shards: each is compared with all members, also where they are too busy at first', async t => {
  for (const nodes of [3, 7]) {
    const cluster = withSpreadLeaders(16, { afterCompactionMs: 2_000 }, nodes)
    const first = cluster.nodes[0]!
    const written = cluster.ask(first, put('k', 'v'))
    const revision = written.ok ? written.value.header.revision : 0
    reply(cluster.ask(first, { kind: 'compact', revision, physical: true }))
    for (const node of cluster.nodes) node.storeDelay = 300
    const checkings = Array.from(
      { length: 16 },
      (_, i) => cluster.leaderOf(i + 1)!.state.groups.get(groupId(i + 1))!.checking,
    )
    cluster.until(() => checkings.every(({ comparedCompact }) => comparedCompact === revision), 15_000)
    t.equal(incompleteChecks(cluster), 0, `${nodes} members`)
  }
})

t.test('many shards: the last one gets its turn, however short the interval', async t => {
  const cluster = withSpreadLeaders(16, { everyMs: 10 })
  const odd = cluster.nodes[2]!
  reply(cluster.ask(odd, put('z', 'value')))
  change(cluster, odd, 'z')
  cluster.until(() => alarmsOf(odd).length > 0, 10_000)
  t.strictSame(alarmsOf(odd), [{ member: odd.id, alarm: 'corrupt' }])
})

t.test(
  'many shards: a member that does not answer for one does not stop the checks of the others',
  async t => {
    const cluster = withSpreadLeaders(6, { everyMs: 2_000 })
    const [first, odd] = cluster.nodes as [MiniNode, MiniNode]
    reply(cluster.ask(odd, put('z', 'value')))
    cluster.isLost = parcel => parcel.kind === 'request' && parcel.group === 3
    const { checking } = first.state.groups.get(groupId(3))!
    cluster.until(() => checking.comparison?.asked.length === 2)
    change(cluster, odd, 'z')
    cluster.until(() => alarmsOf(first).length > 0, 10_000)
    t.strictSame(alarmsOf(first), [{ member: odd.id, alarm: 'corrupt' }])
    t.equal(checking.comparison?.answers.size, 0, 'the other check is still waiting')
  },
)

/** As after a start: nothing is known of how its data compares. */
const forget = (node: MiniNode): void => {
  Object.assign(node.state.groups.get(groupId(1))!.checking, createChecking(node.state.options.maintenance))
}

t.test('at the start: clients wait until most members have the same', async t => {
  const cluster = checked({ atStart: true })
  const first = filled(cluster)
  cluster.until(() => cluster.nodes.every(node => node.state.groups.get(groupId(1))!.checking.trusted))
  const [self, other, third] = [first, ...cluster.nodes.filter(node => node !== first)]
  forget(other!)
  for (const node of [self!, third!]) {
    cluster.cut.add(`${node.id}>${other!.id}`)
    other!.put({ kind: 'peerDown', node: node.id })
    other!.state.peers.get(node.id)!.trusted = false
  }
  const read = other!.request(get(ALL_KEYS, true), 60_000)
  watch(other!, 1)
  cluster.run(3_000)
  t.notOk(other!.results.has(read))
  t.strictSame(other!.watched, [])
  t.equal(statusOf(other!.state, () => 0).ready, false)
  cluster.cut.clear()
  for (const [from, to] of [
    [third!, other!],
    [other!, third!],
  ] as const)
    from.put({ kind: 'peerUp', node: to.id })
  cluster.until(() => other!.results.has(read), 20_000)
  t.equal(pairs(other!.results.get(read)!).length, 10)
  cluster.until(() => other!.watched.length > 0)
})

t.test('at the start: a member whose data differs ends, and says so; the others go on', async t => {
  const cluster = checked({ atStart: true })
  const first = filled(cluster)
  cluster.until(() => cluster.nodes.every(node => node.state.groups.get(groupId(1))!.checking.trusted))
  const odd = cluster.nodes.find(node => node !== first)!
  change(cluster, odd, 'k7')
  cluster.nodesMayEnd = true
  forget(first)
  cluster.until(() => first.state.groups.get(groupId(1))!.checking.trusted)
  t.equal(first.fatal, null, 'that another member differs is not held against this one')
  forget(odd)
  cluster.until(() => odd.fatal !== null)
  t.match(odd.fatal, /^The data of this member differs from that of the other members/)
  t.ok(cluster.ask(first, put('k', 'v')).ok)
})

t.test('at the start: a new cluster and a single node begin to serve', async t => {
  for (const nodes of [1, 2, 3]) {
    const cluster = new MiniCluster({
      nodes,
      maintenance: { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, atStart: true } },
    })
    t.ok(cluster.ask(leader(cluster), put('k', 'v')).ok, `${nodes}`)
  }
})

const shardOf = (node: MiniNode) => node.state.groups.get(groupId(1))!

/** Of three members one leads and was not compared, one is behind its purged log, and the third is gone. */
function uncheckedAlone(t: Test) {
  const cluster = new MiniCluster({
    limits: { snapshotEntries: 20, catchUpEntries: 5, flushAfterMs: 5 },
    maintenance: { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, atStart: true } },
  })
  const first = filled(cluster)
  cluster.until(() => cluster.nodes.every(node => shardOf(node).checking.trusted))
  const [late, third] = cluster.nodes.filter(node => node !== first) as [MiniNode, MiniNode]
  late.up = false
  for (let i = 0; i < 100; i++) cluster.ask(first, put(`k${i % 10}`, `${i}`))
  t.ok(cluster.ask(first, { kind: 'leaseGrant', id: leaseId(7n), ttl: 1 }).ok)
  cluster.until(() => (shardOf(first).raft?.base.index ?? 0) > 50)
  third.up = false
  first.put({ kind: 'peerDown', node: third.id })
  forget(first)
  late.up = true
  return { cluster, first, late, third }
}

t.test('at the start: what was not compared is not sent to others, and ends no lease', async t => {
  const { cluster, first, late, third } = uncheckedAlone(t)
  const { applied } = shardOf(late).machine
  cluster.run(4_000)
  t.equal(shardOf(first).raft?.role, 'leader')
  t.equal(shardOf(first).checking.trusted, false, 'nobody can say whether its data is right')
  t.equal(first.state.counters.snapshotsSent, 0)
  t.equal(shardOf(late).machine.applied, applied, 'the other member still has what it had')
  t.equal(first.state.counters.leasesExpired, 0)
  third.up = true
  first.put({ kind: 'peerUp', node: third.id })
  cluster.until(() => shardOf(first).checking.trusted, 20_000)
  cluster.until(() => cluster.nodes.some(({ state }) => state.counters.leasesExpired > 0))
  cluster.until(() => late.state.counters.snapshotsInstalled > 0, 20_000)
  cluster.until(() => shardOf(late).machine.shard?.revision === shardOf(first).machine.shard?.revision)
})

t.test('at the start: where nobody can be compared any more the leader serves, and says so', async t => {
  const { cluster, first, late } = uncheckedAlone(t)
  cluster.run(9_000)
  t.notOk(shardOf(first).checking.trusted, 'the third may still come')
  cluster.until(() => shardOf(first).checking.trusted, 5_000)
  t.ok(
    first.notes.includes(
      'Data check: no other member has data to compare with. Trusting the data of this member',
    ),
  )
  cluster.until(() => late.state.counters.snapshotsInstalled > 0)
  t.ok(cluster.ask(first, put('k', 'v')).ok)
})

t.test('at the start: a leader waits once for a silent member, not once for each shard', async t => {
  for (const isHeard of [false, true]) {
    const cluster = new MiniCluster({
      ranges: rangesBetween([utf8('m')]),
      limits: { snapshotEntries: 20, catchUpEntries: 5, flushAfterMs: 5 },
      maintenance: { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, atStart: true } },
    })
    const [first, late, third] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    const right = first.state.groups.get(groupId(2))!
    for (const key of ['a', 'z']) reply(cluster.ask(first, put(key, 'v')))
    late.up = false
    cluster.run(1_000)
    for (let i = 0; i < 200; i++) reply(cluster.ask(first, put(i % 2 === 0 ? 'a' : 'z', `${i}`)))
    cluster.run(100)
    third.kill()
    forget(first)
    cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === right.id
    late.up = true
    cluster.until(() => shardOf(first).checking.trusted, 20_000)

    if (isHeard) first.put({ kind: 'parcels', from: third.id, parcels: [{ kind: 'slow' }] })
    Object.assign(right.checking, createChecking(first.state.options.maintenance))
    cluster.isLost = () => false
    cluster.run(5_000)
    t.equal(right.checking.trusted, !isHeard, isHeard ? 'unless it was heard again' : 'no second wait')
  }
})

t.test('at the start: a leader does not give up on a member that it has not waited for', async t => {
  const { cluster, first, third } = uncheckedAlone(t)
  const { raft, checking } = shardOf(first)
  const peer = first.state.peers.get(third.id)!
  cluster.run(10)
  // As after a start, with a shard that has no reason to wait for this member.
  peer.heardAt = -Infinity
  raft!.progress.get(raft!.config.replicas.find(({ node }) => node === third.id)!.id)!.wantsSnapshot = true
  cluster.until(() => checking.trusted, 5_000)
  t.equal(peer.givenUpAt, -Infinity, 'its other shards still wait')
})

t.test('at the start: two leaders that take turns do not wait for a dead member for ever', async t => {
  const corruptCheck = { ...NO_MAINTENANCE.corruptCheck, atStart: true }
  const cluster = new MiniCluster({ nodes: 4, maintenance: { corruptCheck } })
  const first = filled(cluster)
  cluster.until(() => cluster.nodes.every(node => shardOf(node).checking.trusted))
  const [second, damaged, dead] = cluster.nodes.filter(node => node !== first) as [
    MiniNode,
    MiniNode,
    MiniNode,
  ]
  change(cluster, damaged, 'k3', false)
  dead.kill()
  for (const node of [first, second, damaged]) forget(node)
  cluster.run(9_000)
  t.ok(shardOf(second).raft!.term > 3, 'they take turns')
  const trusted = (): number => [first, second, damaged].filter(node => shardOf(node).checking.trusted).length
  t.equal(trusted(), 0, 'the dead member may still come')
  cluster.until(() => trusted() === 3, 20_000)
  t.ok(cluster.ask(first, put('k', 'v')).ok)
})

t.test('at the start: of several shards a leader gives away only the one whose check takes long', async t => {
  const corruptCheck = { ...NO_MAINTENANCE.corruptCheck, atStart: true }
  const cluster = new MiniCluster({
    ranges: rangesBetween([utf8('m')]),
    oracle: true,
    maintenance: { corruptCheck },
  })
  for (const group of [0, 1, 2]) cluster.until(() => cluster.leaderOf(group) !== undefined)
  const first = cluster.leaderOf(1)!
  const others = [0, 2].filter(group => cluster.leaderOf(group) === first)
  t.ok(others.length > 0)
  cluster.until(() =>
    [...first.state.groups.values()].every(({ range, checking }) => !range || checking.trusted),
  )
  first.storeDelay = 60_000
  forget(first)
  cluster.until(() => ![undefined, first].includes(cluster.leaderOf(1)), 3_000)
  cluster.run(1_000)
  for (const group of others) t.equal(cluster.leaderOf(group), first, `${group}`)
})

function withShards(count: number): MiniCluster {
  const corruptCheck = { ...NO_MAINTENANCE.corruptCheck, atStart: true }
  const ranges = rangesBetween(Array.from({ length: count - 1 }, (_, i) => utf8(`k${100 + i}`)))
  return new MiniCluster({ ranges, oracle: true, maintenance: { corruptCheck } })
}

const uncheckedOf = ({ state }: MiniNode): number[] =>
  [...state.groups.values()].filter(isUnchecked).map(({ id }) => id)

t.test('at the start: a shard does not wait a second for its turn', async t => {
  const cluster = withShards(40)
  cluster.run(2_500)
  t.strictSame(cluster.nodes.flatMap(uncheckedOf), [])
})

t.test('at the start: members that all hash slowly still answer each other', async t => {
  const cluster = withShards(30)
  for (const node of cluster.nodes) node.storeDelay = 300
  cluster.run(20_000)
  t.strictSame(cluster.nodes.flatMap(uncheckedOf), [])
})

t.test('at the start: checks that cannot be decided do not keep other shards from theirs', async t => {
  const cluster = withShards(12)
  cluster.until(() => cluster.nodes.flatMap(uncheckedOf).length === 0, 10_000)
  const [late, ...others] = cluster.nodes as [MiniNode, ...MiniNode[]]
  const stuck = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]
  // Hashes of different epochs cannot be compared.
  for (const { state } of others)
    for (const id of stuck) state.groups.get(groupId(id))!.machine.shard!.epoch++
  late.storeDelay = 300
  for (const { checking } of late.state.groups.values())
    Object.assign(checking, createChecking(late.state.options.maintenance))
  cluster.run(8_000)
  t.strictSame(uncheckedOf(late), stuck)
})

t.test('at the start: a leader whose check takes long makes room for others', async t => {
  const cluster = checked({ atStart: true })
  const first = filled(cluster)
  cluster.until(() => cluster.nodes.every(node => node.state.groups.get(groupId(1))!.checking.trusted))
  first.storeDelay = 60_000
  forget(first)
  cluster.until(() => {
    const now = cluster.leaderOf(1)
    return now !== undefined && now !== first && cluster.leaderOf(0) === now
  }, 3_000)
  t.ok(cluster.ask(cluster.leaderOf(1)!, put('k', 'v')).ok)
  t.equal(first.state.groups.get(groupId(1))!.checking.trusted, false)
})

t.test('at the start: a member that never answers for its hash is not waited for', async t => {
  const cluster = checked({ atStart: true })
  const first = filled(cluster)
  const checkingOf = (node: MiniNode) => node.state.groups.get(groupId(1))!.checking
  cluster.until(() => cluster.nodes.every(node => checkingOf(node).trusted))
  const [late, third] = cluster.nodes.filter(node => node !== first) as [MiniNode, MiniNode]
  // One takes for ever, and what the other says is lost for some time.
  first.storeDelay = 1_000_000
  cluster.cut.add(`${third.id}>${late.id}`)
  forget(late)
  cluster.run(4_000)
  t.notOk(checkingOf(late).trusted)
  t.notOk(late.notes.some(text => /did not answer in time/.test(text)))
  cluster.until(() => late.notes.some(text => /did not answer in time/.test(text)), 10_000)
  cluster.cut.clear()
  cluster.until(() => checkingOf(late).trusted, 15_000)
  t.equal(checkingOf(late).patienceMs, 10_000, 'the next time it would have waited longer')
})
