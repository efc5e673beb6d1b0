import { FIRST_LEVEL, IdMap, LIMITS, META_GROUP, NO_REPLICA, type GroupId, type Replica } from '@kvorum/model'
import { createOperationCounts, createOverlay, storedGroups } from '@kvorum/machine'
import { noneAccounted, type ShardDescriptor } from '@kvorum/placement'
import { createBeats } from './beats.js'
import { createAuthFences } from './calls/authFences.js'
import { createCalls } from './calls/calls.js'
import { mapApplied } from './calls/routing.js'
import { startRaft } from './consensus/startRaft.js'
import { createTimers } from './consensus/timers.js'
import { createDuties } from './duties.js'
import { considerAdmission, createPeer } from './members/identity.js'
import { createLevels } from './members/levels.js'
import { createRosterDuty, rosterApplied } from './members/roster.js'
import { NO_ROSTER } from './members/rosterView.js'
import { createPersisting } from './persisting.js'
import { NO_KEYS } from './replicas/claims.js'
import { createDormant, takeDormant } from './replicas/dormant.js'
import { emptyGroup, failsClosed } from './replicas/groups.js'
import { createCurrentReads } from './reads/currentReads.js'
import { createOwnWrites } from './reads/ownWrites.js'
import { createRecentRevision } from './reads/recentRevision.js'
import { createStoreReads } from './reads/storeReads.js'
import { createReplicas } from './replicas/replicaRecords.js'
import { startWithoutState } from './replicas/withoutState.js'
import { createBalancing } from './shards/balanceView.js'
import { createShardLoads } from './shards/shardLoads.js'
import { loadGroup } from './state/groupMachine.js'
import { createSeen } from './state/headers.js'
import { firstIdOf } from './state/startIds.js'
import { type Group, type NodeState, type Turn } from './state/state.js'
import type { Bootstrap, NodeInitial, NodeOptions } from './state/types.js'
import { createBulkWrites } from './store/bulkWrites.js'
import { createDiskRoom } from './store/diskRoom.js'
import { createFlushing, isWhole } from './store/flush.js'
import { runTask } from './store/tasks.js'
import { createTransactionDuty } from './transactions/state.js'
import { createAlarmDuty } from './upkeep/alarms.js'
import { createRecounts } from './upkeep/recount.js'
import { createCompactionDuty } from './upkeep/autoCompaction.js'
import { createCompactionPass } from './upkeep/compaction.js'
import { createSlowness } from './upkeep/slowness.js'
import { createHub, createShardHub } from './watch/hub.js'
import { createPooledAsks } from './revisions/pooledAsks.js'

/** A node as it begins, from what its disk remembered. Nothing has been read from the store yet. */
export function createNode(options: NodeOptions, initial: NodeInitial): NodeState {
  const { bootstrap } = initial
  const state: NodeState = {
    options,
    identity: initial.identity,
    admission: {
      admitted: initial.admitted,
      recording: false,
      welcomedBy: new Set(),
      others:
        bootstrap.joined === null
          ? bootstrap.metaConfig.replicas.map(({ node }) => node).filter(node => node !== options.self)
          : 'any',
    },
    levels: createLevels(initial.level ?? FIRST_LEVEL),
    peers: new Map(),
    peerRecords: new Map(initial.peers.map(record => [record.node, record])),
    roster: NO_ROSTER,
    rosterDuty: createRosterDuty(),
    groups: new Map(),
    replicas: createReplicas(),
    remotes: new Map(),
    dormant: createDormant(initial),
    storeInDoubt: initial.storeInDoubt === true,
    shards: { version: 0, shards: bootstrap.shards },
    splits: [],
    early: new Map(),
    operating: new Map(),
    merging: null,
    unplaced: [],
    overlay: createOverlay(LIMITS.rowCacheBytes, options.limits.lineKeysMin),
    flushing: createFlushing(),
    bulkWrites: createBulkWrites(),
    persisting: createPersisting(),
    diskRoom: createDiskRoom(),
    timers: createTimers(),
    configs: new Map(),
    beats: createBeats(),
    calls: createCalls(firstIdOf(initial.identity.boot)),
    tasks: new IdMap(),
    sharedClearing: [],
    alarms: createAlarmDuty(),
    compactions: createCompactionDuty(),
    recounts: createRecounts(),
    compactionPass: createCompactionPass(),
    slowness: createSlowness(),
    balancing: createBalancing(),
    loads: createShardLoads(),
    hashes: 0,
    hub: createHub(),
    authFences: createAuthFences(),
    transactions: createTransactionDuty(initial.identity.incarnation, firstIdOf(initial.identity.boot)),
    streams: new Map(),
    asks: createPooledAsks(),
    standings: [],
    ownWrites: createOwnWrites(),
    holds: [],
    recent: createRecentRevision(),
    storeReads: createStoreReads(),
    currentReads: createCurrentReads(),
    nextId: firstIdOf(initial.identity.boot),
    seen: createSeen(),
    accounted: noneAccounted(),
    lastTurnAt: 0,
    graceUntil: 0,
    duties: createDuties(),
    draining: false,
    moving: [],
    metaCommandUntil: 0,
    unsettled: new Set(),
    counters: noCounts(),
    operations: createOperationCounts(),
    slowApplyNotedAt: -Infinity,
  }
  for (const { id, peerUrls } of bootstrap.nodes) {
    if (id === options.self) continue
    state.peers.set(id, createPeer(id, peerUrls, state.peerRecords.get(id) ?? null))
  }
  addGroup(state, META_GROUP, null, bootstrap.metaConfig.replicas, initial)
  for (const shard of bootstrap.shards) addGroup(state, shard.group, shard, shard.replicas, initial)
  return state
}

function addGroup(
  state: NodeState,
  id: GroupId,
  shard: ShardDescriptor | null,
  replicas: readonly Replica[],
  initial: NodeInitial,
): void {
  const own = replicas.find(({ node }) => node === state.options.self)?.id
  const { joined, placed } = initial.bootstrap
  // Of shards that are placed a member has those that name it; what else it may have, the store is searched for.
  const everywhere = shard === null || placed !== true ? joined : null
  const replica = everywhere ?? own ?? NO_REPLICA
  if (replica === NO_REPLICA) return
  state.groups.set(id, emptyGroup(id, replica, shard?.range ?? null, takeDormant(state, id), state.options))
}

/** Part of the first turn: begins to load every group's state machine. */
export function loadGroups(turn: Turn, bootstrap: Bootstrap): void {
  considerAdmission(turn)
  if (bootstrap.mapChanged !== true) turn.state.flushing.founding = [...turn.state.groups.values()]
  for (const group of turn.state.groups.values()) {
    if (!failsClosed(turn, group)) load(turn, group, bootstrap)
  }
  if (bootstrap.mapChanged === true || bootstrap.placed === true) searchStore(turn, bootstrap)
}

function load(turn: Turn, group: Group, bootstrap: Bootstrap): void {
  runTask(turn, {
    group: group.id,
    view: null,
    step: loadGroup(turn.state, group, bootstrap),
    done: later => {
      groupLoaded(later, group)
      // A half-installed shard has no epoch, and may have been split as well.
      if (group.machine.installing || (group.machine.shard?.epoch ?? 1) > 1) searchStore(later, bootstrap)
    },
    failed: later => {
      startWithoutState(later, group)
      if (group.rangeLost) searchStore(later, bootstrap)
    },
    holdsLayers: false,
  })
}

/**
 * Loads replicas that this node's map does not list yet: a split may have been applied here, or a shard may have moved here. Without
 * them, a shard that was just moved could lose its majority when all members lose power at once.
 */
function searchStore(turn: Turn, bootstrap: Bootstrap): void {
  const { replica } = turn.state.groups.get(META_GROUP) ?? { replica: NO_REPLICA }
  if (replica === NO_REPLICA || turn.state.dormant.search !== 'none') return
  turn.state.dormant.search = 'running'
  runTask(turn, {
    group: META_GROUP,
    // It reads no group's state, so it goes on when a snapshot replaces one.
    groups: [],
    view: null,
    step: storedGroups(),
    done: (later, found) => {
      const { state } = later
      state.dormant.search = 'done'
      for (const id of found.filter(each => !isOrWasHere(state, each))) {
        const group = emptyGroup(id, replica, NO_KEYS, takeDormant(state, id), state.options)
        state.groups.set(id, group)
        if (!failsClosed(later, group)) load(later, group, bootstrap)
      }
    },
    failed: () => undefined,
    holdsLayers: false,
  })
}

/**
 * The search takes a while. A replica that was absorbed or moved away meanwhile may still have its old rows in the store. Loaded again, it
 * would claim keys that are another one's by now, and delete them when it goes.
 */
const isOrWasHere = ({ groups, replicas }: NodeState, id: GroupId): boolean =>
  groups.has(id) || replicas.dissolved.has(id) || replicas.retired.has(id)

function groupLoaded(turn: Turn, group: Group): void {
  const { machine } = group
  const { state } = turn
  if (machine.kind === 'shard' && machine.shard === null && !machine.installing) {
    notHere(turn, group)
    return
  }
  if (machine.meta !== null) {
    mapApplied(state, machine.meta.shards)
    rosterApplied(turn, machine.meta)
  }
  if (machine.kind === 'shard')
    state.hub.shards.set(group.id, createShardHub([group.id], machine.shard?.revision ?? 0))
  state.flushing.flushed.set(group.id, { applied: machine.applied, whole: isWhole(group) })
  group.durableApplied = group.recovered!.base.index
  startRaft(turn, group)
}

/** On the map, and nothing of it in the store: see missingReplicas.ts. */
function notHere(turn: Turn, group: Group): void {
  const { state } = turn
  state.groups.delete(group.id)
  state.dormant.groups.set(group.id, group.recovered!)
  state.unplaced.push(...group.waiting)
}

const noCounts = (): NodeState['counters'] => ({
  turns: 0,
  groupsSettled: 0,
  entriesApplied: 0,
  proposals: 0,
  reads: 0,
  readRounds: 0,
  forwarded: 0,
  persists: 0,
  flushes: 0,
  leaderChanges: 0,
  groupLeaderChanges: 0,
  snapshotsSent: 0,
  snapshotsInstalled: 0,
  leasesExpired: 0,
  watchEvents: 0,
  stalls: 0,
  slowApplies: 0,
})
