import { groupId, nodeId, type NodeId } from '@kvorum/model'
import {
  afterStep,
  planBalance,
  type BalanceCluster,
  type BalanceNode,
  type BalancePolicy,
  type BalanceShard,
  type BalanceStep,
} from '@kvorum/placement'

export const policy: BalancePolicy = {
  replicas: 3,
  deadAfterMs: 300_000,
  steadyAfterMs: 10_000,
  shardsPerNodeMax: 100,
  movesMax: 2,
  transfersMax: 2,
}
export const id = (node: number): NodeId => nodeId(BigInt(node))
export const node = (at: number, facts: Partial<BalanceNode> = {}): BalanceNode => ({
  node: id(at),
  presentMs: 60_000,
  missingMs: 0,
  draining: false,
  learner: false,
  full: false,
  slow: false,
  zone: '',
  ...facts,
})
export const missing = (ms: number): Partial<BalanceNode> => ({ presentMs: null, missingMs: ms })
export const shard = (group: number, on: number[], facts: Partial<BalanceShard> = {}): BalanceShard => ({
  group: groupId(group),
  replicas: on.map(id),
  settled: true,
  leader: on[0] === undefined ? null : id(on[0]),
  led: true,
  held: false,
  bytes: 0,
  weight: 0,
  ...facts,
})
const moves = (steps: readonly BalanceStep[]): string[] =>
  steps.map(({ kind, group, from, to, reason }) => `${kind} ${group} ${from ?? '-'}>${to ?? '-'} ${reason}`)
export const plan = (
  nodes: BalanceNode[],
  shards: BalanceShard[],
  facts: Partial<BalancePolicy> = {},
): string[] => moves(planBalance({ nodes, shards }, { ...policy, ...facts }))

export interface Drawn {
  readonly cluster: BalanceCluster
  readonly policy: BalancePolicy
}

/** Makes all steps, as a cluster would that stays as it is; fails when that does not end. */
export function converge(
  { cluster, policy: by }: Drawn,
  seen: (before: BalanceCluster, step: BalanceStep) => void,
): BalanceCluster {
  let now = cluster
  for (let rounds = 0; rounds < 2_000; rounds++) {
    const steps = planBalance(now, by)
    if (steps.length === 0) return now
    for (const step of steps) {
      seen(now, step)
      now = afterStep(now, step)
    }
  }
  throw new Error('it never ends')
}
