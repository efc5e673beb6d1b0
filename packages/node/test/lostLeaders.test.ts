import t from 'tap'
import { FIRST_LEVEL, groupId } from '@kvorum/model'
import type { Raft } from '@kvorum/raft'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'
import { heldLocks, ledByFirst, puts } from './threeShards.js'

const HEARTBEAT = 10
const ELECTION_TIMEOUT = 10 * HEARTBEAT
const GROUPS = [0, 1, 2, 3]

const raftOf = (node: MiniNode, group: number): Raft => node.state.groups.get(groupId(group))!.raft!

const termsOf = (node: MiniNode): number[] => GROUPS.map(group => raftOf(node, group).term)

/** All members know whom the others reach. */
function settled(...options: Parameters<typeof ledByFirst>): ReturnType<typeof ledByFirst> {
  const led = ledByFirst(...options)
  led.cluster.run(2 * ELECTION_TIMEOUT)
  return led
}

/** Heartbeats until all these groups have a leader. */
function beatsToElect(cluster: MiniCluster, groups = GROUPS): number {
  const { now } = cluster
  cluster.until(() => groups.every(group => cluster.leaderOf(group) !== undefined))
  return (cluster.now - now) / HEARTBEAT
}

/** A member looks at its disk only when it writes. */
function runLow(node: MiniNode): void {
  node.disk = 'low'
  node.cluster.until(() => node.cluster.ask(node, put('a', '0')).ok && node.state.diskRoom.room === 'low')
}

for (const nodes of [3, 5]) {
  t.test(`${nodes} members share out the groups of a killed leader, with one election each`, async t => {
    const { cluster, leader, other } = settled({ nodes })
    const before = termsOf(other)
    leader.kill()
    t.ok(beatsToElect(cluster) < 3)
    t.same(
      termsOf(other),
      before.map(term => term + 1),
    )
    t.equal(new Set(GROUPS.map(group => cluster.leaderOf(group))).size, nodes - 1)
    t.ok(cluster.ask(other, put('a', '1')).ok)
  })
}

t.test('an only shard gets the same leader as the meta group', async t => {
  const cluster = new MiniCluster()
  cluster.run(5 * ELECTION_TIMEOUT)
  cluster.leaderOf(0)!.kill()
  t.ok(beatsToElect(cluster, [0, 1]) < 3)
  t.equal(cluster.leaderOf(1), cluster.leaderOf(0))
})

t.test('members that do not relay elect early too', async t => {
  const { cluster, leader } = settled({ levels: [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL] })
  leader.kill()
  t.ok(beatsToElect(cluster) < 3)
})

t.test('the second in line is elected if the first has the shorter log', async t => {
  const { cluster, leader, other, third } = settled()
  cluster.isLost = (_, to, from) => from === leader.id && to === other.id
  t.ok(cluster.ask(leader, put('i', '1')).ok)
  leader.kill()
  t.ok(beatsToElect(cluster) < 4)
  t.equal(cluster.leaderOf(2), third)
})

t.test('a member that is short of disk space goes last', async t => {
  const { cluster, leader, other, third } = settled()
  runLow(other)
  const before = termsOf(third)
  leader.kill()
  t.ok(beatsToElect(cluster) < 4)
  for (const group of GROUPS) t.equal(cluster.leaderOf(group), third)
  t.same(
    termsOf(third),
    before.map(term => term + 1),
  )
})

t.test('an early campaign that the other member ignores does not put off the next one', async t => {
  const { cluster, leader, other } = settled()
  leader.up = false
  other.put({ kind: 'peerDown', node: leader.id })
  other.put({ kind: 'parcels', from: cluster.nodes[2]!.id, parcels: [{ kind: 'reaches', peers: [] }] })
  const raft = raftOf(other, 1)
  cluster.until(() => raft.doubtsLeader)
  const usual = raft.contactAt + raft.electionTimeout
  cluster.until(() => raft.role === 'preCandidate')
  t.ok(cluster.now < raft.contactAt + ELECTION_TIMEOUT)
  t.ok(raft.electionDue <= usual)
})

t.test('the locks of a killed coordinator are released within a few heartbeats', async t => {
  const { cluster, leader, other } = settled()
  other.request(puts('a', 'z'))
  cluster.until(() => heldLocks(cluster) > 0)
  other.kill()
  const { now } = cluster
  cluster.until(() => heldLocks(cluster) === 0)
  t.ok(cluster.now - now < 5 * HEARTBEAT)
  t.ok(cluster.ask(leader, puts('a', 'z')).ok)
})

t.test('a coordinator keeps old locks if its connections come back within the wait', async t => {
  const { cluster, leader, other, third } = settled()
  // It waits for the votes, so its locks grow old.
  cluster.isLost = (parcel, to) => parcel.kind === 'reply' && to === other.id
  other.request(puts('a', 'z'))
  cluster.run(5 * HEARTBEAT)
  const held = heldLocks(cluster)
  t.ok(held > 0)
  for (const node of [leader, third]) node.put({ kind: 'peerDown', node: other.id })
  cluster.run(HEARTBEAT)
  for (const node of [leader, third]) node.put({ kind: 'peerUp', node: other.id })
  cluster.run(5 * HEARTBEAT)
  t.equal(heldLocks(cluster), held)
})

t.test('a heartbeat that arrives after the connection has closed only delays the election', async t => {
  const { cluster, leader, other, third } = settled()
  leader.kill()
  for (const node of [other, third]) {
    const { id, leader: from, term } = raftOf(node, 1)
    const message = { kind: 'heartbeat', from, to: id, term, commit: 0, round: 0 } as const
    node.put({ kind: 'parcels', from: leader.id, parcels: [{ kind: 'raft', group: groupId(1), message }] }, 8)
  }
  t.ok(beatsToElect(cluster) < 5)
})

t.test(
  'a leader stays if its connections come back within the wait, however late its next heartbeat is',
  async t => {
    for (let phase = 0; phase < HEARTBEAT; phase++) {
      const { cluster, leader, other, third } = settled()
      cluster.run(phase)
      const before = termsOf(other)
      const links = [other, third].flatMap(node => [[node, leader] as const, [leader, node] as const])
      for (const [from, to] of links) {
        cluster.cut.add(`${from.id}>${to.id}`)
        from.put({ kind: 'peerDown', node: to.id })
      }
      cluster.run(1.4 * HEARTBEAT)
      cluster.cut.clear()
      for (const [from, to] of links) from.put({ kind: 'peerUp', node: to.id })
      cluster.run(3 * ELECTION_TIMEOUT)
      t.same(termsOf(other), before, `${phase} ms later`)
    }
  },
)

t.test('a leader stays if only one follower loses it', async t => {
  const { cluster, leader, other, third } = settled({ levels: [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL] })
  const before = termsOf(third)
  cluster.cut.add(`${other.id}>${leader.id}`).add(`${leader.id}>${other.id}`)
  other.put({ kind: 'peerDown', node: leader.id })
  cluster.run(3 * ELECTION_TIMEOUT)
  t.equal(raftOf(other, 1).role, 'preCandidate')
  t.same(termsOf(third), before)
  t.equal(cluster.leaderOf(1), leader)
})

t.test(
  'a leader that falls silent gets the whole election timeout, though its connections are given up',
  async t => {
    const { cluster, leader, other, third } = settled()
    leader.up = false
    for (const node of [other, third]) node.put({ kind: 'peerDown', node: leader.id }, 4 * HEARTBEAT)
    t.ok(beatsToElect(cluster) > 9)
  },
)
