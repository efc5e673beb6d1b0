import { META_GROUP, type GroupId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { watchRanges } from './rangeChanges.js'

const WAITS_FOR_CHANGE = 5 * SECOND

/**
 * Switches a member off, and keeps it off when the other faults end. Otherwise a step that needs a particular member would only
 * look slow. It is mostly a leader that has just split or merged its shard. Null: the run has no such loss.
 */
export function loseMember(cluster: Cluster): SimNode | null {
  const { plan, schedule, nodes } = cluster
  if (plan.swarm.faults.lastingLoss !== true) return null
  const random = cluster.random.stream('lasting loss')
  const changed = random.chance(0.8) ? awaitSplitOrMerge(cluster) : undefined
  schedule.runUntil(schedule.now + random.int(0, random.pick([1, 10, 50]) * MILLISECOND))
  const group = changed !== undefined && random.chance(0.8) ? changed : META_GROUP
  const lost = cluster.leaderOf(group) ?? random.pick(nodes)
  lost.scrap()
  cluster.faults.mark('lasting loss')
  return lost
}

function awaitSplitOrMerge(cluster: Cluster): GroupId | undefined {
  const { schedule } = cluster
  const changed = watchRanges(cluster)
  schedule.runWhile(() => changed() === undefined, schedule.now + WAITS_FOR_CHANGE)
  return changed()
}
