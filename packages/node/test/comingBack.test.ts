import t from 'tap'
import { groupId, LEVEL, META_GROUP, nodeId, toKeyString, utf8 } from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import { encodeMetaCommand, META_ROW, NO_INCARNATION, type MetaCommand } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'

function order(node: MiniNode, command: MetaCommand): void {
  reply(node.cluster.ask(node, { kind: 'meta', command: encodeMetaCommand(command) }))
}

t.test('a member follows a leader that joined while it was down, whichever side connects first', async t => {
  const cluster = new MiniCluster()
  const [first, second, away] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.run(1_000)
  away.kill()
  const [node, peerUrls] = [nodeId(4n), ['http://n4']]
  order(first, { kind: 'addMember', node, peerUrls, learner: false, strict: false })
  const added = cluster.join(joinAnswer(first.state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }))
  cluster.run(3_000)
  reply(cluster.ask(first, { kind: 'moveLeader', to: node, group: META_GROUP }))
  cluster.until(() => cluster.leaderOf(1) === added)

  for (const { id } of [first, second]) cluster.cut.add(`${id}>${away.id}`)
  away.restart()
  cluster.run(100)
  cluster.cut.clear()
  for (const other of [first, second]) other.put({ kind: 'peerUp', node: away.id })
  cluster.run(100)
  added.put({ kind: 'peerUp', node: away.id })
  t.ok(cluster.ask(away, put('k', 'v')).ok)
})

t.test('what a member said it reaches is forgotten when it starts again', async t => {
  const cluster = new MiniCluster()
  const [first, second] = cluster.nodes as [MiniNode, MiniNode]
  const reached = (): number => first.state.peers.get(second.id)!.way.reaches.size
  cluster.until(() => reached() === 2)
  second.kill()
  // A member that is being removed is not welcomed, so it passes nothing on.
  cluster.isLost = ({ kind }) => kind === 'welcome'
  second.restart()
  cluster.run(100)
  t.equal(reached(), 0)
})

t.test('a crash while the logs are replayed into an empty store loses no shard', async t => {
  const cluster = new MiniCluster({ nodes: 1, oracle: true, limits: { flushAfterMs: 5 } })
  const node = cluster.nodes[0]!
  reply(cluster.ask(node, put('a', '1')))
  order(node, { kind: 'splitShard', at: utf8('m'), group: groupId(1) })
  cluster.run(1_000)
  reply(cluster.ask(node, put('z', '2')))

  // The store has never been synced, so a power cut may take all of it. The meta group then loads faster than the shard.
  node.kill()
  node.rows.clear()
  node.storeDelay = 500
  node.restart()
  cluster.until(() => node.rows.has(toKeyString(META_ROW)) && node.state.shards.shards.length === 2)
  cluster.run(20)
  node.kill()
  node.storeDelay = 1
  node.restart()
  t.equal(pairs(cluster.ask(node, get(ALL))).length, 2)
})
