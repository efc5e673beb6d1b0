/**
 * The runtime of one node: many Raft groups, one turn.
 *
 *     edges, peers, disk, clock --inputs--> turn --orders--> the same ports
 *
 * `turn` and everything it calls are synchronous and deterministic; only driver/ knows sockets and promises.
 */
export { pendingOf } from './state/applying.js'
export { DEFAULT_BALANCE } from './shards/balanceView.js'
export { createNode } from './create.js'
export { Drain, DRAIN_LOOK_MS } from './driver/drain.js'
export * from './driver/ports.js'
export { rowsElsewhere, type Asking } from './reads/rowsElsewhere.js'
export { NodeRuntime, type RuntimeEvents, type RuntimeOptions } from './driver/runtime.js'
export { createGroupMachine, votersOf, type GroupMachine } from './state/groupMachine.js'
export { foundingMeta, META_VOTERS_MAX } from './members/membershipPlan.js'
export { applyShardEntry } from './apply/shardApply.js'
export {
  NO_MAINTENANCE,
  type AutoCompaction,
  type CorruptCheck,
  type MaintenanceOptions,
} from './state/maintenance.js'
export { LOST_ENTRIES } from './consensus/lostEntries.js'
export { REFUSAL_SENTENCES } from './members/identity.js'
export { isSettled, joinAnswer } from './members/joining.js'
export { newcomerBootstrap } from './members/newcomerBootstrap.js'
export { mendLogs, type DamagedGroup, type DamagedLog } from './replicas/mending.js'
export { needsTurn } from './quiet.js'
export type { Group, NodeState } from './state/state.js'
export { authOf } from './requests/authChanges.js'
export { shardPlanOf, shardsViewOf } from './shards/shardsView.js'
export { isLearnerMember, membersOf, metaLeader } from './state/membership.js'
export { statusOf } from './status.js'
export { firstTurn, turn } from './turn.js'
export type * from './state/types.js'
export { absorbing } from './apply/mergeApply.js'
