import t from 'tap'
import { pointRange, utf8 } from '@kvorum/model'
import { isResting } from '#src/watch/resting.js'
import type { MiniNode } from './miniCluster.js'
import { put } from './requests.js'
import { revisionOf, threeShards } from './threeShards.js'
import { seen, watch } from './watching.js'

const KEYS = ['a', 'k', 'z']

const restingHubs = ({ state }: MiniNode): number =>
  [...state.hub.merged.values(), ...state.hub.remote.hubs.values()].filter(hub => isResting(state, hub))
    .length

for (const replicas of [3, 1])
  t.test(`${replicas} of 3 members have each shard: a put wakes only the hub of its own shard`, async t => {
    const cluster = threeShards({ replicas })
    const node = cluster.nodes[0]!
    KEYS.forEach((key, at) => watch(node, at + 1, { range: pointRange(utf8(key)) }))
    cluster.run(100)
    for (const [at, key] of KEYS.entries()) {
      t.equal(restingHubs(node), 3)
      const id = node.request(put(key, 'v'))
      let fewest = Infinity
      for (let ms = 0; ms < 30; ms++) {
        cluster.run(1)
        fewest = Math.min(fewest, restingHubs(node))
      }
      t.ok(fewest >= 2)
      t.same(seen(node, at + 1), [`${revisionOf(node.results.get(id)!)} ${key}=v`])
    }
  })
