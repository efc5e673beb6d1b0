import t from 'tap'
import { groupId, pointRange, replicaId, utf8, type ClientRequest, type Witness } from '@kvorum/model'
import type { Parcel } from '#src/state/types.js'
import { entriesTo } from './heldBack.js'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { get, pairs, put } from './requests.js'
import { leadWith, ledByFirst, revisionOf } from './threeShards.js'

/** A follower's request for revisions or for a promise can prove the leadership by itself. */

const READ: ClientRequest = get(pointRange(utf8('a')))

/** The rounds of heartbeats that `leader` needs to answer a request that `asked` got. */
function roundsFor(leader: MiniNode, asked: MiniNode, request: ClientRequest): number {
  const before = leader.state.counters.readRounds
  revisionOf(leader.cluster.ask(asked, request))
  return leader.state.counters.readRounds - before
}

/** Changes what every witness says on its way to `leader`. */
function forge(leader: MiniNode, change: (witness: Witness) => Witness): void {
  const take = leader.put.bind(leader)
  const forged = (parcel: Parcel): Parcel =>
    parcel.kind === 'request' && parcel.witness !== undefined
      ? { ...parcel, witness: change(parcel.witness) }
      : parcel
  leader.put = (input, delay) =>
    take(input.kind === 'parcels' ? { ...input, parcels: input.parcels.map(forged) } : input, delay)
}

/** The others elect new leaders and write, while `minority` is cut off and paused. */
function replaceLeaders(cluster: MiniCluster, minority: readonly MiniNode[]): void {
  const others = cluster.nodes.filter(node => !minority.includes(node))
  for (const one of minority)
    for (const other of others) cluster.cut.add(`${one.id}>${other.id}`).add(`${other.id}>${one.id}`)
  const steps = minority.map(node => node.step.bind(node))
  for (const node of minority) node.step = () => {}
  const isReplaced = (group: number): boolean =>
    others.some(({ state }) => state.groups.get(groupId(group))?.raft?.role === 'leader')
  cluster.until(() => [0, 1].every(isReplaced))
  revisionOf(cluster.ask(others[0]!, put('a', 'new')))
  minority.forEach((node, i) => (node.step = steps[i]!))
}

void t.test('with three members, the oracle needs a round only for its own member', async t => {
  const { leader, other } = ledByFirst()
  leadWith(other, 3)
  for (const key of ['a', 'x']) revisionOf(leader.cluster.ask(leader, put(key, 'first')))
  t.equal(roundsFor(leader, other, put('x', '1')), 0)
  t.equal(roundsFor(leader, leader, put('a', '1')), 1)
})

void t.test("a follower's request for a promise needs no round either", async t => {
  const { cluster, leader, other } = ledByFirst()
  const revision = revisionOf(cluster.ask(leader, put('a', '1')))
  // The follower misses the next revision, so it has to ask whether the first shard wrote it.
  const missed = entriesTo(other.id, 3)
  const asked: string[] = []
  cluster.isLost = (parcel, to) => {
    if (parcel.kind === 'request') asked.push(parcel.request.kind)
    return missed(parcel, to)
  }
  revisionOf(cluster.ask(leader, put('x', '1')))
  const before = leader.state.counters.readRounds
  t.strictSame(pairs(cluster.ask(other, READ)), [`a=1@${revision}`])
  t.strictSame(asked, ['oracle', 'resolve'])
  t.equal(leader.state.counters.readRounds, before)
})

for (const [title, options] of [
  ['two members of five are no majority', { nodes: 5 }],
  ['a leader of level 11 gets no witness', { levels: [11, 12, 12] }],
  ['a follower of level 11 sends none', { levels: [12, 11, 12] }],
] as const) {
  void t.test(title, async t => {
    const { cluster, leader, other } = ledByFirst(options)
    leadWith(other, 3)
    revisionOf(cluster.ask(other, put('x', 'first')))
    t.equal(roundsFor(leader, other, put('x', '1')), 1)
  })
}

for (const [title, change] of [
  ['an earlier term', ({ replica, term }) => ({ replica, term: term - 1 })],
  ['a later term', ({ replica, term }) => ({ replica, term: term + 1 })],
  ["another member's replica", ({ term }) => ({ replica: replicaId(3), term })],
  ['a replica that is not in the group', ({ term }) => ({ replica: replicaId(9), term })],
] satisfies [string, (witness: Witness) => Witness][]) {
  void t.test(`a witness that names ${title} proves nothing`, async t => {
    const { cluster, leader, other } = ledByFirst()
    leadWith(other, 3)
    revisionOf(cluster.ask(other, put('x', 'first')))
    forge(leader, change)
    t.equal(roundsFor(leader, other, put('x', '1')), 1)
  })
}

void t.test('a replaced leader and its last follower serve no stale read', async t => {
  const { cluster, leader, other } = ledByFirst({ nodes: 5 })
  revisionOf(cluster.ask(leader, put('a', 'old')))
  for (let round = 0; round < 3; round++) cluster.ask(other, READ)
  replaceLeaders(cluster, [leader, other])
  t.notOk(cluster.ask(other, READ, 500).ok)
})
