import type { Cluster } from '../cluster/cluster.js'
import { SECOND } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import type { Backups } from '../workloads/backups.js'
import { demand } from './phases.js'
import { soundNodes } from './soundReplicas.js'

/** Once the faults have ended, every member can make a backup. The balancer may still spoil a try. */
export function demandBackups(cluster: Cluster, backups: Backups): void {
  if ((cluster.plan.swarm.workload.backupEvery ?? 0) === 0) return
  const left = new Set(soundNodes(cluster))
  const make = (node: SimNode): void =>
    backups.make(node, isMade => {
      if (isMade) left.delete(node)
      else cluster.schedule.after(SECOND, 'backup', () => make(node))
    })
  for (const node of left) make(node)
  demand(cluster, 'a backup at every member', 60 * SECOND, () => left.size === 0 && backups.busy === 0)
}
