import t from 'tap'
import {
  groupId,
  incarnation,
  LEVEL,
  META_GROUP,
  nodeId,
  type Incarnation,
  type JoinAnswer,
} from '@kvorum/model'
import { joinAnswer, newcomerBootstrap } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION, type MetaCommand } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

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
    for (const { state } of [removed, stays])
      state.roster = { ...state.roster, index: 1_000, removed: [removed.id, unseen] }
    cluster.run(500)
    t.strictSame(stays.state.rosterDuty.turnedAway, [unseen])
    t.strictSame(removed.state.rosterDuty.turnedAway, [])
  },
)
