import t from 'tap'
import { LEVEL, META_GROUP, nodeId } from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import { encodeMetaCommand, NO_INCARNATION, type MemberCommand } from '@kvorum/placement'
import { statusOf } from '#src/status.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { put } from './requests.js'
import { ledByFirst, threeShards } from './threeShards.js'

/** What /readyz asks of the node's status. */
function isReady({ state }: MiniNode): boolean {
  const { ready, learner, awaitingVote = [] } = statusOf(state, () => 0)
  return ready && !learner && awaitingVote.length === 0
}

function change(cluster: MiniCluster, command: MemberCommand): void {
  const result = cluster.ask(cluster.nodes[0]!, { kind: 'meta', command: encodeMetaCommand(command) })
  if (!result.ok) throw new Error(`refused: ${result.error.code}`)
}

function addMember(cluster: MiniCluster): MiniNode {
  const node = nodeId(BigInt(cluster.nodes.length + 1))
  const peerUrls = [`http://n${node}`]
  change(cluster, { kind: 'addMember', node, peerUrls, learner: false, strict: false })
  const { state } = cluster.nodes[0]!
  return cluster.join(joinAnswer(state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }))
}

/** The third member is replaced. The moment its successor is ready, one of the other two is killed. */
function replaceAndKill(options: MiniOptions, victim: 'leader' | 'other', diskDelay: number) {
  const led = ledByFirst(options)
  const { cluster, leader, other, third } = led
  cluster.until(() => cluster.nodes.every(isReady))
  third.kill()
  change(cluster, { kind: 'removeMember', node: third.id, strict: false })
  cluster.run(500)
  leader.diskDelay = other.diskDelay = diskDelay
  const successor = addMember(cluster)
  cluster.until(() => isReady(successor))
  led[victim].kill()
  cluster.run(3_000)
  return { cluster, successor }
}

for (const victim of ['leader', 'other'] as const) {
  t.test(`once a new member is ready, all shards can lose another member: the ${victim}`, async t => {
    for (const diskDelay of [1, 5, 20]) {
      const { cluster, successor } = replaceAndKill({}, victim, diskDelay)
      for (const key of ['a', 'k', 'x'])
        t.ok(cluster.ask(successor, put(key, 'v')).ok, `${key}, with disks that take ${diskDelay} ms`)
    }
  })

  t.test(`with --replicas, the meta group can lose another member: the ${victim}`, async t => {
    for (const diskDelay of [1, 5, 20]) {
      const { cluster } = replaceAndKill({ replicas: 3 }, victim, diskDelay)
      t.ok(cluster.leaderOf(META_GROUP), `with disks that take ${diskDelay} ms`)
    }
  })
}

t.test('the old members stay ready while a new one gets its votes', async t => {
  for (const options of [{}, { replicas: 3 }, { nodes: 6, replicas: 3 }]) {
    const cluster = threeShards(options)
    const old = [...cluster.nodes]
    cluster.until(() => old.every(isReady))
    const added = addMember(cluster)
    const unready = new Set<bigint>()
    cluster.until(() => {
      for (const node of old) if (!isReady(node)) unready.add(node.id)
      return isReady(added)
    })
    t.strictSame([...unready], [], JSON.stringify(options))
  }
})

t.test('a new member that the others cannot reach says what to check', async t => {
  const cluster = threeShards()
  cluster.until(() => cluster.nodes.every(isReady))
  cluster.isLost = (_parcel, to) => to === nodeId(4n)
  const added = addMember(cluster)
  cluster.run(1_000)
  t.match(statusOf(added.state, () => 0).problems[0], /check that the others can reach its peer URL/)
})
