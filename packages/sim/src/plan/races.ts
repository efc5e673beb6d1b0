import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import type { ShardFaults } from './shardFaults.js'
import { NEVER } from './swarm.js'

/** The faults of another profile on fast links, where single kinds of messages are late and clients cancel their requests. */
export const withStragglers: ShardFaults = (base, random) => ({
  ...base,
  workload: {
    ...base.workload,
    clients: 8,
    rate: 30,
    safetyTime: 15 * SECOND,
    cancelsWithin: random.pick([30, 300]) * MILLISECOND,
  },
  faults: {
    ...base.faults,
    links: CALM_LINK,
    stragglers: true,
    slowTurnMax: random.pick([0, 3]) * MILLISECOND,
  },
})

/** Shards are sent elsewhere in the middle of a move, and split and merged, while members restart. */
export const withDetours: ShardFaults = (base, random) => {
  const { cluster, workload, faults } = base
  const reshaping = { splitEvery: 2 * SECOND, mergeEvery: SECOND, splitBytes: 0, busyRequests: 0 }
  const moving = { moveEvery: random.pick([100, 300]) * MILLISECOND, overridesMoves: true }
  return {
    ...base,
    cluster: { ...cluster, ...reshaping, ...moving, nodes: 4, replicas: 3, zones: 0, dataGroups: 2 },
    workload: { ...workload, clients: 2, watchers: 1, rate: 10, safetyTime: 25 * SECOND },
    faults: {
      ...faults,
      links: CALM_LINK,
      stragglers: true,
      crash: { ...faults.crash, every: SECOND, lastsMax: SECOND / 2 },
      membership: NEVER,
    },
  }
}
