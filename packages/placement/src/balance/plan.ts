import type { GroupId } from '@kvorum/model'
import {
  shardAfter,
  shardDuring,
  type BalanceCluster,
  type BalancePolicy,
  type BalanceStep,
} from './cluster.js'
import { evenLeaders, evenReplicas } from './evening.js'
import { loadsOf } from './loads.js'
import { mendShard, spreadShard } from './mending.js'

/**
 * What should be done next to a cluster, and why: the balancer is this function, and who calls it again when its
 * steps are made.
 *
 *     mend (dead, gone, too few, leaving, too many) --> spread over zones --> even out replicas --> even out leaders
 *
 * A cluster where nothing is to be done yields nothing. It never touches a shard without a quorum, nor one that is
 * moving, unless what it moves to is lost; and it gives nothing to a node that is missing, new, leaving, full or a
 * learner. Evening out waits until everything is mended and nothing moves.
 */
export function planBalance(cluster: BalanceCluster, policy: BalancePolicy): BalanceStep[] {
  const steps: BalanceStep[] = []
  let now: BalanceCluster = { ...cluster, shards: [...cluster.shards].sort((a, b) => a.group - b.group) }
  let loads = loadsOf(now)
  const take = (step: BalanceStep): void => {
    steps.push(step)
    now = planned(now, step)
    loads = loadsOf(now)
  }
  // What nobody leads goes on by itself when it is led again, and holds nobody up until then.
  const room = policy.movesMax - cluster.shards.filter(({ settled, led }) => !settled && led !== false).length
  let moves = 0
  for (const find of [mendShard, spreadShard]) {
    for (const shard of now.shards) {
      if (shard.settled && moves >= room) continue
      const step = find(shard, loads, policy)
      if (step === null) continue
      take(step)
      if (shard.settled) moves++
    }
  }
  if (steps.length === 0 && room === policy.movesMax && room > 0) {
    const step = evenReplicas(now, loads, policy)
    if (step !== null) take(step)
  }
  return [...steps, ...planLeaders(now, policy)]
}

/** Only who should lead what: for shards whose replicas are every member's, and so stay where they are. */
export function planLeaders(cluster: BalanceCluster, policy: BalancePolicy): BalanceStep[] {
  const steps = new Map<GroupId, BalanceStep>()
  let now = cluster
  for (let transfers = 0; transfers < policy.transfersMax; transfers++) {
    const step = evenLeaders(now, loadsOf(now), policy)
    if (step === null) break
    // All steps begin at once, so a leadership that is handed on goes straight to the last node.
    const first = steps.get(step.group)
    steps.set(step.group, first === undefined ? step : { ...first, to: step.to! })
    now = planned(now, step)
  }
  return [...steps.values()].filter(({ from, to }) => from !== to)
}

/** The cluster while the step is being made. */
const planned = (cluster: BalanceCluster, step: BalanceStep): BalanceCluster =>
  changed(cluster, step, shardDuring)

/** The cluster when the step has been made. */
export const afterStep = (cluster: BalanceCluster, step: BalanceStep): BalanceCluster =>
  changed(cluster, step, shardAfter)

function changed(cluster: BalanceCluster, step: BalanceStep, change: typeof shardAfter): BalanceCluster {
  const shards = cluster.shards.map(shard => (shard.group === step.group ? change(shard, step) : shard))
  return { ...cluster, shards }
}
