import t from 'tap'
import {
  groupId,
  LEVEL,
  META_GROUP,
  nodeId,
  rangeContains,
  utf8,
  type GroupId,
  type JoinAnswer,
} from '@kvorum/model'
import { joinAnswer, newcomerBootstrap } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION } from '@kvorum/placement'
import { merge, metaOf, reshape, split, untilShards } from './merges.js'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { threeShards } from './threeShards.js'

const peerUrls = ['http://n4']

function told({ nodes }: MiniCluster): Extract<JoinAnswer, { kind: 'member' }> {
  const incarnation = nodes[3]?.state.identity.incarnation ?? NO_INCARNATION
  const answer = joinAnswer(nodes[0]!.state, { peerUrls, incarnation, level: LEVEL })
  if (answer.kind !== 'member') throw new Error(`not a member: ${answer.kind}`)
  return answer
}

/** It has ended with a snapshot of the last shard, and without one of the meta group or the first shard. */
function halfJoined(): MiniNode {
  const cluster = threeShards()
  const founder = cluster.nodes[0]!
  // Merges need a level, which cannot be raised while a member is down.
  reshape(cluster, merge(1, 2), 2)
  for (const key of ['a', 'q', 'u', 'z']) reply(cluster.ask(founder, put(key, '1')))
  const command = encodeMetaCommand({
    kind: 'addMember',
    node: nodeId(4n),
    peerUrls,
    learner: true,
    strict: false,
  })
  reply(cluster.ask(founder, { kind: 'meta', command }))
  cluster.run(100)
  cluster.isLost = parcel => parcel.kind === 'snapshotPull' && [META_GROUP, groupId(1)].includes(parcel.group)
  const newcomer = cluster.join(told(cluster))
  cluster.until(() => newcomer.state.counters.snapshotsInstalled === 1)
  newcomer.kill()
  cluster.isLost = () => false
  return newcomer
}

const ownersOf = (key: string, { state }: MiniNode): GroupId[] =>
  [...state.groups.values()]
    .filter(({ range }) => range !== null && rangeContains(range, utf8(key)))
    .map(({ id }) => id)

for (const [name, request, shards] of [
  ['split', split('t'), 3],
  ['merged', merge(1, 3), 1],
] as const)
  void t.test(`a shard is ${name} while a member that has half joined is down`, async t => {
    const newcomer = halfJoined()
    const { cluster } = newcomer
    t.equal(metaOf(newcomer), null, 'it will have to ask again')
    reshape(cluster, request, shards)
    newcomer.bootstrap = newcomerBootstrap(told(cluster), { hasRunBefore: true })
    for (const start of ['first', 'second']) {
      newcomer.restart()
      cluster.until(() => [...newcomer.state.groups.values()].every(({ raft }) => raft !== null))
      t.strictSame(ownersOf('z', newcomer).slice(1), [], 'no second replica has its keys')
      untilShards(cluster, shards)
      cluster.run(2_000)
      const [own, right] = [newcomer, cluster.nodes[0]!].map(node => pairs(cluster.ask(node, get(ALL, true))))
      t.strictSame(own, right, `it has all keys at the ${start} restart`)
      newcomer.kill()
    }
  })
