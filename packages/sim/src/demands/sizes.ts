import { createReader, isCounted, measureShard, overlaySnapshot, runStep } from '@kvorum/machine'
import type { Group, NodeState } from '@kvorum/node'
import type { Cluster } from '../cluster/cluster.js'
import { check } from '../invariants/violation.js'
import { sound } from './soundReplicas.js'

/** I64: the size that the quota counts is that of the rows. A split makes it an estimate until the leader has recounted it. */
export function compareSizes(cluster: Cluster): void {
  for (const { node, group } of sound(cluster)) {
    const { shard } = group.machine
    if (shard === null || !isCounted(shard)) continue
    if (shard.epoch > 1 && !isRecounted(node.state!, group)) continue
    const reader = createReader(shard, overlaySnapshot(node.state!.overlay))
    const { bytes } = runStep(measureShard(reader), need => node.engine.fetchSync(need))
    check(shard.logicalBytes === bytes, 'I64', () => ({
      node: node.station,
      group: group.id,
      epoch: shard.epoch,
      counted: shard.logicalBytes,
      rows: bytes,
    }))
  }
}

function isRecounted({ recounts }: NodeState, group: Group): boolean {
  const recount = recounts.ofGroup.get(group)
  return recount?.step.kind === 'right' && recount.epoch === group.machine.shard?.epoch
}
