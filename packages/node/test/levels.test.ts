import t from 'tap'
import {
  commandLevel,
  FIRST_LEVEL,
  incarnation,
  LEVEL,
  META_GROUP,
  NEXT_LEVEL,
  nodeId,
  type GroupId,
} from '@kvorum/model'
import { joinAnswer, type Parcel } from '@kvorum/node'
import { encodeMetaCommand } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'

const heard = (by: MiniNode, of: MiniNode): number | undefined => by.state.peers.get(of.id)?.level

t.test('members know what the others know, and hear it anew when one starts as another release', async t => {
  const cluster = new MiniCluster({ levels: [FIRST_LEVEL, LEVEL, LEVEL + 1] })
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.until(() => heard(a, c) === LEVEL + 1 && heard(b, c) === LEVEL + 1 && heard(c, b) === LEVEL)
  t.equal(heard(b, a), FIRST_LEVEL)

  c.kill()
  cluster.until(() => heard(a, c) === FIRST_LEVEL)
  t.equal(heard(b, c), FIRST_LEVEL, 'nobody knows as what it comes back')
  c.options = { ...c.options, level: LEVEL }
  c.restart()
  cluster.until(() => heard(a, c) === LEVEL && heard(b, c) === LEVEL)
  t.equal(heard(c, a), FIRST_LEVEL)
})

t.test(
  'a peer whose hello came before the loss of an older connection was noticed is heard by its welcome',
  async t => {
    const cluster = new MiniCluster({ nodes: 2 })
    const [a, b] = cluster.nodes as [MiniNode, MiniNode]
    cluster.run(100)
    a.put({ kind: 'peerDown', node: b.id })
    cluster.run(5)
    t.equal(heard(a, b), FIRST_LEVEL)
    a.put({ kind: 'peerUp', node: b.id })
    cluster.until(() => heard(a, b) === LEVEL)
  },
)

for (const [change, before, after] of [
  ['an upgrade', LEVEL - 1, LEVEL],
  ['a downgrade', LEVEL, LEVEL - 1],
] as const) {
  /** The third member is down, and is about to start as the other release. `late` is a welcome that it sent before. */
  const restarting = () => {
    const cluster = new MiniCluster({ levels: [LEVEL, LEVEL, before] })
    const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    cluster.run(1_000)
    const late = { kind: 'welcome', identity: a.state.identity, level: before } as const
    const relayed: Parcel = { kind: 'relayed', from: c.id, identity: c.state.identity, message: late }
    c.kill()
    cluster.run(50)
    c.options = { ...c.options, level: after }
    return { cluster, a, b, c, late, relayed }
  }

  t.test(`a welcome from before ${change} arrives late on the old connection`, async t => {
    const { cluster, a, c, late } = restarting()
    c.restart()
    cluster.run(1_000)
    a.put({ kind: 'parcels', from: c.id, parcels: [late] })
    cluster.run(1_000)
    t.equal(heard(a, c), after)
  })

  t.test(`a welcome from before ${change} is relayed while the new start is being recorded`, async t => {
    const { cluster, a, b, c, relayed } = restarting()
    a.diskDelay = 500
    c.restart()
    cluster.until(() => a.state.peers.get(c.id)!.recording !== null && a.state.peers.get(c.id)!.listens)
    cluster.run(100)
    a.put({ kind: 'parcels', from: b.id, parcels: [relayed] })
    cluster.run(5)
    t.equal(heard(a, c), after)
  })
}

const inUse = ({ state }: MiniNode): number => state.groups.get(META_GROUP)?.machine.meta?.level ?? 0
const ended = ({ fatal }: MiniNode): boolean => fatal !== null

/** Entries of the next level's kind that are in the node's log of the shard. */
const newCommands = (node: MiniNode): number =>
  (node.log.get(1 as GroupId) ?? []).filter(({ data }) => commandLevel(data) === NEXT_LEVEL).length

function restartAs(cluster: MiniCluster, node: MiniNode, level: number): void {
  node.kill()
  cluster.run(50)
  node.options = { ...node.options, level }
  node.restart()
  cluster.run(1_000)
}

t.test('a new kind of command waits for the last member', async t => {
  const cluster = new MiniCluster({ levels: [LEVEL, LEVEL, LEVEL] })
  cluster.until(() => cluster.leaderOf(1) !== undefined)
  cluster.run(500)
  t.strictSame(cluster.nodes.map(inUse), [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL], 'nobody wants more')
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  restartAs(cluster, a, NEXT_LEVEL)
  restartAs(cluster, b, NEXT_LEVEL)
  t.strictSame(
    cluster.nodes.map(({ level }) => level),
    [LEVEL, LEVEL, LEVEL],
    'the directories are marked with what all know, since somebody wants more',
  )
  t.strictSame(cluster.nodes.map(newCommands), [0, 0, 0])
  cluster.until(
    () => cluster.nodes.some(({ notes }) => notes.some(text => /New features stay off/.test(text))),
    100_000,
  )

  restartAs(cluster, b, LEVEL)
  restartAs(cluster, b, NEXT_LEVEL)
  c.kill()
  cluster.run(1_000)
  t.ok(inUse(a) < NEXT_LEVEL, 'one that is away has said nothing')
  c.options = { ...c.options, level: NEXT_LEVEL }
  c.restart()
  cluster.until(() => cluster.nodes.every(node => inUse(node) === NEXT_LEVEL))
  t.strictSame(
    cluster.nodes.map(({ level }) => level),
    [NEXT_LEVEL, NEXT_LEVEL, NEXT_LEVEL],
  )
  cluster.until(() => cluster.nodes.every(node => newCommands(node) > 0))
  t.equal(cluster.ask(a, put('k', 'v')).ok, true)
  t.notOk(cluster.nodes.some(ended))
})

t.test('who does not know a committed command stops, and says what to do', async t => {
  const cluster = new MiniCluster({ levels: [NEXT_LEVEL, NEXT_LEVEL, NEXT_LEVEL] })
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.until(() => cluster.nodes.every(node => newCommands(node) > 0))
  c.kill()
  cluster.until(() => cluster.leaderOf(1) !== undefined)
  t.equal(cluster.ask(a, put('k', 'v')).ok, true)
  cluster.nodesMayEnd = true
  // Its mark would have kept it from starting at all.
  c.options = { ...c.options, level: LEVEL }
  c.restart()
  cluster.until(() => ended(c))
  t.match(c.fatal, /does not support .* Start it with the release that the other members run/)
  t.equal(cluster.ask(b, put('k', 'w')).ok, true, 'the others go on')
  c.options = { ...c.options, level: NEXT_LEVEL }
  c.restart()
  cluster.until(
    () =>
      c.state.groups.get(1 as GroupId)?.machine.applied === a.state.groups.get(1 as GroupId)?.machine.applied,
  )
  t.pass('with the right release it goes on where it was')
})

t.test('a newcomer is asked what it knows', async t => {
  const cluster = new MiniCluster({ levels: [NEXT_LEVEL, NEXT_LEVEL, NEXT_LEVEL] })
  const [a] = cluster.nodes as [MiniNode]
  cluster.until(() => inUse(a) === NEXT_LEVEL)
  const command = {
    kind: 'addMember',
    node: nodeId(9n),
    peerUrls: ['http://new'],
    learner: true,
    strict: false,
  } as const
  t.equal(cluster.ask(a, { kind: 'meta', command: encodeMetaCommand(command) }).ok, true)
  const ask = (level: number) =>
    joinAnswer(a.state, { peerUrls: ['http://new'], incarnation: incarnation(0n), level })
  t.match(ask(LEVEL), { kind: 'refused', reason: /release that the other members run/ })
  t.match(ask(NEXT_LEVEL), { kind: 'member', level: NEXT_LEVEL })
})
