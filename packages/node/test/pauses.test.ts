import t from 'tap'
import { groupId, type ClientRequest } from '@kvorum/model'
import { merge, reshape, split, startsAt } from './merges.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { put, reply } from './requests.js'
import { puts, threeShards } from './threeShards.js'

/** A planned change holds up requests for a few messages. The heartbeat is long here, so a wait for it stands out. */

const HEARTBEAT_MS = 1_000
const PAUSE_MS_MAX = 400
const SHARD = groupId(2)
const PLACED = { nodes: 5, replicas: 3 }

function started(options: MiniOptions = {}): MiniCluster {
  const cluster = threeShards({ ...options, heartbeatMs: HEARTBEAT_MS })
  cluster.run(3 * HEARTBEAT_MS)
  return cluster
}

/** Of one client per member, in virtual time. They stop a little after the change is done. */
function longestPause(
  cluster: MiniCluster,
  next: (node: MiniNode) => ClientRequest,
  isDone: () => boolean,
): number {
  const send = (node: MiniNode) => ({ node, id: node.request(next(node)), since: cluster.now })
  let open = cluster.nodes.map(send)
  let longest = 0
  let until = Infinity
  cluster.until(() => {
    if (isDone()) until = Math.min(until, cluster.now + 50)
    open = open.flatMap(call => {
      const result = call.node.results.get(call.id)
      if (result === undefined) return [call]
      reply(result)
      longest = Math.max(longest, cluster.now - call.since)
      return cluster.now < until ? [send(call.node)] : []
    })
    return open.length === 0
  })
  return longest
}

const ownPut = ({ id }: MiniNode): ClientRequest => put(`m${id}`, '1')

const hasShards = (cluster: MiniCluster, count: number) => (): boolean =>
  cluster.nodes.every(node => startsAt(node).length === count)

/** From now on, these parcels take longer to reach the node than the others. */
function delay(node: MiniNode, isDelayed: (kind: string) => boolean): void {
  const deliver = node.put.bind(node)
  node.put = (input, ms?: number) => {
    if (input.kind !== 'parcels') return deliver(input, ms)
    for (const parcel of input.parcels)
      deliver({ ...input, parcels: [parcel] }, isDelayed(parcel.kind) ? (ms ?? 1) + 15 : ms)
  }
}

const followerOf = (cluster: MiniCluster): MiniNode =>
  cluster.nodes.find(({ state }) => state.groups.get(SHARD)?.raft?.role === 'follower')!

for (const [where, options] of [
  ['on all members', {}],
  ['on some members', PLACED],
] as const) {
  t.test(`a split of a shard ${where}`, async t => {
    const cluster = started(options)
    delay(followerOf(cluster), kind => kind !== 'reply')
    cluster.nodes[0]!.request(split('k'))
    const pause = longestPause(cluster, ownPut, hasShards(cluster, 4))
    t.ok(pause < PAUSE_MS_MAX, `${pause} ms`)
  })

  t.test(`a leader transfer of a shard ${where}`, async t => {
    const cluster = started(options)
    const next = followerOf(cluster)
    // Refusals arrive after the election, or the election is slow enough for every replica to refuse.
    if (options === PLACED)
      for (const node of cluster.nodes) delay(node, kind => kind !== 'request' && kind !== 'reply')
    else delay(next, kind => kind === 'reply')
    cluster.leaderOf(SHARD)!.request({ kind: 'moveLeader', group: SHARD, to: next.id })
    const pause = longestPause(cluster, ownPut, () => cluster.leaderOf(SHARD) === next)
    t.ok(pause < PAUSE_MS_MAX, `${pause} ms`)
  })
}

t.test('a merge of shards that are busy with transactions', async t => {
  const cluster = started()
  // The first merge also has to raise the level.
  reshape(cluster, split('x'), 4)
  reshape(cluster, merge(3, 4), 3)
  cluster.nodes[0]!.request(merge(2, 3))
  const across = ({ id }: MiniNode): ClientRequest => puts(`a${id}`, id === 1n ? 'm' : `q${id}`)
  const pause = longestPause(cluster, across, hasShards(cluster, 2))
  t.ok(pause < PAUSE_MS_MAX, `${pause} ms`)
})
