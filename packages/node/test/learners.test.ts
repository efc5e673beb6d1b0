import t from 'tap'
import {
  FIRST_LEVEL,
  LEVEL,
  META_GROUP,
  nodeId,
  type ClientResult,
  type JoinAnswer,
  type Level,
  type NodeId,
} from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import {
  encodeMetaCommand,
  metaCommandLevel,
  NO_INCARNATION,
  seatOf,
  withDowngrade,
  type MemberCommand,
} from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'
import { ledBy, threeShards } from './threeShards.js'

/** The level that brought a second learner. */
const SEVERAL: Level = 3
const [FOURTH, FIFTH, SIXTH] = [nodeId(4n), nodeId(5n), nodeId(6n)]

const change = (cluster: MiniCluster, command: MemberCommand, node = cluster.nodes[0]!): ClientResult =>
  cluster.ask(node, { kind: 'meta', command: encodeMetaCommand(command) })
const codeOf = (result: ClientResult): string => (result.ok ? 'ok' : result.error.code)

const first = (node: NodeId): MemberCommand => ({
  kind: 'addMember',
  node,
  peerUrls: [`http://n${node}`],
  learner: true,
  strict: true,
})
const another = (node: NodeId, learnersMax = 2): MemberCommand => ({
  kind: 'addLearner',
  node,
  peerUrls: [`http://n${node}`],
  strict: true,
  learnersMax,
})

/** Who it is, as a member that was added asks. */
const tell = ({ state }: MiniNode, node: NodeId, level = LEVEL): JoinAnswer =>
  joinAnswer(state, { peerUrls: [`http://n${node}`], incarnation: NO_INCARNATION, level })

const metaIn = ({ state }: MiniNode) => state.groups.get(META_GROUP)!.machine.meta!
const inUse = (node: MiniNode): Level => metaIn(node).level
const learnersIn = (node: MiniNode): NodeId[] =>
  metaIn(node).nodes.flatMap(({ id, learner }) => (learner ? [id] : []))
const newCommands = (node: MiniNode): number =>
  node.log
    .get(META_GROUP)!
    .filter(({ kind, data }) => kind === 'normal' && metaCommandLevel(data) === SEVERAL).length

function begun(levels: readonly Level[] = [LEVEL, LEVEL, LEVEL]): MiniCluster {
  const cluster = new MiniCluster({ levels })
  cluster.until(() => cluster.leaderOf(META_GROUP) !== undefined && cluster.leaderOf(1) !== undefined)
  cluster.until(() => cluster.nodes.every(node => metaIn(node).nodes.every(({ name }) => name !== '')))
  return cluster
}

/** All groups of the cluster vote with these. */
const vote = (cluster: MiniCluster, count: number): boolean =>
  [META_GROUP, 1].every(group => {
    const config = cluster.leaderOf(group)?.state.groups.get(group as typeof META_GROUP)?.raft?.config
    return config?.voters.length === count && config.outgoing.length === 0 && config.learners.length === 0
  })

t.test('two learners are added before either starts, catch up, and are promoted', async t => {
  const cluster = begun()
  const [a] = cluster.nodes as [MiniNode]
  t.equal(codeOf(change(cluster, first(FOURTH))), 'ok')
  cluster.run(1_000)
  t.strictSame(cluster.nodes.map(inUse), [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL], 'one needs nothing new')
  t.equal(codeOf(change(cluster, first(FIFTH))), 'tooManyLearners')
  t.equal(codeOf(change(cluster, another(FIFTH))), 'ok', 'the second waits for the level, and is added')
  t.strictSame(learnersIn(a), [FOURTH, FIFTH])
  t.equal(inUse(a), SEVERAL)
  t.equal(codeOf(change(cluster, another(SIXTH))), 'tooManyLearners')

  const [d, e] = [cluster.join(tell(a, FOURTH)), cluster.join(tell(a, FIFTH))]
  const applied = (node: MiniNode): number =>
    node.state.groups.get(1 as typeof META_GROUP)?.machine.applied ?? 0
  for (let i = 0; i < 20; i++) t.equal(cluster.ask(a, put(`k${i}`, 'v')).ok, true)
  cluster.until(() => applied(d) === applied(a) && applied(e) === applied(a))
  for (const node of [FOURTH, FIFTH]) {
    t.equal(codeOf(change(cluster, { kind: 'promoteMember', node, strict: true })), 'ok')
    t.equal(cluster.ask(a, put('k', `${node}`)).ok, true)
  }
  cluster.until(() => vote(cluster, 5))
  t.strictSame(cluster.nodes.map(inUse), Array(5).fill(SEVERAL))
  t.ok(
    cluster.nodes.every(({ level }) => level === SEVERAL),
    'all directories are marked',
  )
  t.equal(cluster.ask(e, put('through', 'it')).ok, true)
})

t.test('the bound of the member that is asked holds, whatever the others have', async t => {
  const cluster = begun()
  change(cluster, first(FOURTH))
  t.equal(codeOf(change(cluster, another(FIFTH, 3), cluster.nodes[1])), 'ok')
  t.equal(codeOf(change(cluster, another(SIXTH, 2), cluster.nodes[0])), 'tooManyLearners')
  t.equal(codeOf(change(cluster, another(SIXTH, 3), cluster.nodes[2])), 'ok')
  cluster.run(100)
  for (const node of cluster.nodes) t.strictSame(learnersIn(node), [FOURTH, FIFTH, SIXTH])
})

t.test('a member of an older level keeps the second one out, and serves', async t => {
  for (const old of [1, 2]) {
    const cluster = begun([LEVEL, LEVEL, old])
    const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    t.equal(codeOf(change(cluster, first(FOURTH))), 'ok')
    for (const asked of [a, c]) t.equal(codeOf(change(cluster, another(FIFTH), asked)), 'tooManyLearners')
    t.strictSame(cluster.nodes.map(newCommands), [0, 0, 0])
    t.ok(inUse(a) < SEVERAL)
    t.equal(cluster.ask(c, put('k', 'v')).ok, true)

    c.kill()
    cluster.run(50)
    c.options = { ...c.options, level: LEVEL }
    c.restart()
    t.equal(codeOf(change(cluster, another(FIFTH))), 'ok', 'when it is upgraded there is room')
  }
})

t.test('who asks while a member is away waits until that is back', async t => {
  const cluster = begun()
  const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  change(cluster, first(FOURTH))
  c.kill()
  cluster.run(50)
  const command = encodeMetaCommand({ ...another(FIFTH), strict: false } as MemberCommand)
  const id = a.request({ kind: 'meta', command })
  cluster.run(2_000)
  t.notOk(a.results.has(id))
  c.restart()
  cluster.until(() => a.results.has(id))
  t.equal(codeOf(a.results.get(id)!), 'ok')
  t.strictSame(learnersIn(a), [FOURTH, FIFTH])
})

t.test('a downgrade keeps the second one out', async t => {
  const cluster = begun()
  const [a] = cluster.nodes as [MiniNode]
  cluster.until(() => metaIn(a).clusterVersion === '3.6.0')
  const version = withDowngrade('3.6.0', true)
  cluster.ask(a, { kind: 'meta', command: encodeMetaCommand({ kind: 'setClusterVersion', version }) })
  change(cluster, first(FOURTH))
  t.equal(codeOf(change(cluster, another(FIFTH))), 'tooManyLearners')
  t.strictSame(cluster.nodes.map(inUse), [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL])
})

t.test('one that was added, and is of an older release, does not get in any more', async t => {
  const cluster = begun()
  const [a] = cluster.nodes as [MiniNode]
  change(cluster, first(FOURTH))
  const before = tell(a, FOURTH, SEVERAL - 1)
  t.equal(codeOf(change(cluster, another(FIFTH))), 'ok')
  t.match(tell(a, FOURTH, SEVERAL - 1), { kind: 'refused', reason: /release that the other members run/ })

  const late = cluster.join(before, SEVERAL - 1)
  cluster.run(5_000)
  t.equal(seatOf(metaIn(a), FOURTH)?.incarnation, NO_INCARNATION, 'nor where it was told who it is before')
  late.kill()
  late.options = { ...late.options, level: LEVEL }
  late.restart()
  cluster.until(() => seatOf(metaIn(a), FOURTH)?.incarnation === late.state.identity.incarnation)
  cluster.until(() => metaIn(late)?.level === SEVERAL)
  t.pass('with the right release it goes on')
})

t.test('a learner is promoted although it has no replica of a shard that the leader leads', async t => {
  const cluster = threeShards({ replicas: 3 })
  const [leader] = cluster.nodes as [MiniNode]
  ledBy(cluster, leader)
  t.equal(codeOf(change(cluster, first(FOURTH))), 'ok')
  const promote = (): string => codeOf(change(cluster, { kind: 'promoteMember', node: FOURTH, strict: true }))
  t.equal(promote(), 'learnerNotReady', 'not before it has started')
  cluster.join(tell(leader, FOURTH))
  cluster.run(5_000)
  t.equal(promote(), 'ok')
})
