import { rangeContains, unreachable, type KeyRange } from '@kvorum/model'
import type { OperationCounts } from '../state/operationCounts.js'
import type { Leaf, Plan } from './txn.js'

export function countPlan(counts: OperationCounts, plan: Plan): void {
  if (countLeaves(counts, plan) > 1) counts.txns++
}

/**
 * One shard's share of a plan over several. Each operation counts in the shard that has its first key, and the transaction counts
 * with its first operation, so a node that has all these shards counts everything once.
 */
export function countPart(counts: OperationCounts, leaves: readonly Leaf[], range: KeyRange): void {
  for (const leaf of leaves) {
    if (!rangeContains(range, leaf.op.kind === 'put' ? leaf.op.key : leaf.op.range.start)) continue
    countLeaves(counts, leaf)
    if (leaves.length > 1 && leaf === leaves[0]) counts.txns++
  }
}

function countLeaves(counts: OperationCounts, plan: Plan): number {
  if (plan.kind === 'txn') {
    let operations = 0
    for (const part of plan.parts) operations += countLeaves(counts, part)
    return operations
  }
  const { op } = plan
  switch (op.kind) {
    case 'put':
      counts.puts++
      counts.putBytes += op.key.length + op.value.length
      return 1
    case 'delete':
      counts.deletes++
      return 1
    case 'range':
      counts.ranges++
      return 1
    default:
      return unreachable(op)
  }
}
