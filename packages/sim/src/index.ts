/**
 * The simulator: it derives a whole run from one seed, and checks it.
 *
 *     seed -> Random -> drawSwarm -> options of the run
 *                  \
 *                   Schedule (virtual time, trace hash) <-> Network, NodeClock
 *                                   |
 *                  Observation -> InvariantSet, WatchValidator, LeaseIntervals    at every event
 *                  Recorder -> History -> checkRevisionOrder, checkLinearizable,
 *                                         checkListAppend, checkBank              at the end
 *
 * Each folder uses only those listed before it:
 *
 *     determinism    random numbers, virtual time, the trace hash
 *     network        links and their failures
 *     check          history checkers for linearizability, transactions and bank totals
 *     invariants     what must always hold
 *     model          the exhaustive model
 *     node           one machine's disks, process and connections
 *     plan           profiles, and the choices drawn from a seed
 *     truths         a reference implementation
 *     cluster        all members of a run
 *     workloads      clients
 *     demands        what must happen by a deadline
 *     operators      faults, repairs, and changes to members, shards and releases
 *     shrink         the shrinker and its scenario files
 *     mutants        deliberate bugs
 *     regressSeeds   runs that once found a bug
 */
export * from './determinism/clock.js'
export * from './determinism/random.js'
export * from './determinism/schedule.js'
export * from './determinism/trace.js'

export type { ConnectionId } from './network/connections.js'
export * from './network/faults.js'
export * from './network/network.js'
export * from './network/partition.js'

export * from './check/anomaly.js'
export * from './check/bank.js'
export * from './check/dependencyCycles.js'
export * from './check/graph.js'
export * from './check/history.js'
export * from './check/kvReference.js'
export * from './check/kvView.js'
export * from './check/linearizability.js'
export * from './check/listAppend.js'
export * from './check/model.js'
export * from './check/models/kv.js'
export * from './check/models/register.js'
export * from './check/models/set.js'
export * from './check/revisionOrder.js'

export * from './invariants/configurations.js'
export * from './invariants/invariantSet.js'
export * from './invariants/leases.js'
export * from './invariants/ledger.js'
export * from './invariants/logShadow.js'
export * from './invariants/observation.js'
export * from './invariants/raftLens.js'
export * from './invariants/storeHashes.js'
export * from './invariants/violation.js'
export * from './invariants/watches.js'

export { Addresses, urlOf } from './node/addresses.js'
export { structuredFrames } from './node/frames.js'
export { nodeOf, type NodeConfig } from './node/nodeConfig.js'
export { SimNode } from './node/simNode.js'
export { NO_WITNESS } from './node/witness.js'
export type { World } from './node/world.js'

export { planRun, type PlanOptions, type RunPlan } from './plan/plan.js'
export { PROFILES, type ProfileName } from './plan/profileNames.js'
export * from './plan/swarm.js'
export type * from './plan/swarmAccess.js'

export * from './cluster/coverage.js'

export { runSeed, type SeedReport } from './runSeed.js'
