import type { Step } from '@kvorum/machine'
import { utf8, type HeldShard } from '@kvorum/model'
import { rangesBetween } from '@kvorum/placement'
import { heldShard } from '#src/driver/heldShards.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { put } from './requests.js'

/** Two shards, on 1 2 3 and on 1 4 5. */
export function five(options: MiniOptions = {}): MiniCluster {
  const cluster = new MiniCluster({
    nodes: 5,
    ranges: rangesBetween([utf8('m')]),
    replicas: 3,
    oracle: true,
    ...options,
  })
  cluster.until(() => [0, 1, 2].every(each => cluster.leaderOf(each) !== undefined))
  for (let round = 0; round < 3; round++)
    for (const [at, key] of ['a', 'z', 'm', 'b'].entries())
      cluster.ask(cluster.nodes[at]!, put(key, `${round}`))
  return cluster
}

export function held(cluster: MiniCluster, node: MiniNode): { revision: number; shards: HeldShard[] | null } {
  const before = node.held.length
  node.put({ kind: 'holdState', id: 1 })
  cluster.until(() => node.held.length > before)
  const { view, revision, shards } = node.held.at(-1)!
  if (view === null || revision === null) throw new Error('nothing is held')
  const parts = shards?.map(shard =>
    heldShard(
      shard,
      need => Promise.resolve(node.fetchNow(need)),
      request => Promise.resolve(cluster.ask(node, request)),
    ),
  )
  return { revision, shards: parts ?? null }
}

export async function run<Value>(shard: HeldShard, step: Step<Value>): Promise<Value> {
  let state = step.next()
  while (state.done !== true) state = step.next(await shard.fetch(state.value))
  return state.value
}
