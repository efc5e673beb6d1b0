import {
  groupId,
  META_GROUP,
  NO_REPLICA,
  type GroupId,
  type KeyRange,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import {
  CorruptRecordError,
  finishInstall,
  overlayPut,
  readRetired,
  retiredKey,
  retiredRow,
  unmarkRetired,
} from '@kvorum/machine'
import type { MetaState, PlacedShard } from '@kvorum/placement'
import { isMember, step } from '@kvorum/raft'
import { failCall, type Call } from '../calls/calls.js'
import { stepGroup } from '../consensus/consensus.js'
import { takeReads } from '../reads/reads.js'
import { resetApplying } from '../state/applying.js'
import { areClaimsKnown, forgetState, hasState } from '../state/groupMachine.js'
import { metaOf } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import { clearRows } from '../store/clearRows.js'
import { afterNextSync } from '../store/flush.js'
import { dropTasks, runTask } from '../store/tasks.js'
import { leaveWatchers, suspendWatchers } from '../watch/watchers.js'
import { isStillListed, keysToClear, NO_KEYS, reclaimRange } from './claims.js'
import { isMapNewerThan, noticeDropped } from './dropped.js'
import { leadershipLost } from './leadership.js'
import type { Retired } from './replicaRecords.js'

/**
 * Which shards this node has a replica of, where the meta group's log places them.
 *
 *     wanted here --> an empty replica that waits for a snapshot (missingReplicas.ts) --> the leader lets it in
 *     wanted elsewhere, and the group is as wanted --> marked, its rows cleared in pages, gone
 *
 * What a replica that has gone promised stays in the log (its term, its vote, its entries): when it is wanted here again it
 * goes on from there, without a state.
 */
/** Done from time to time. */
export function tendReplicas(turn: Turn): void {
  const { state } = turn
  const meta = metaOf(state)
  if (meta === null || meta.placement.shards.length === 0) return
  if (state.replicas.marks !== 'read') {
    readMarks(turn, meta)
    return
  }
  for (const placed of meta.placement.shards) {
    const group = state.groups.get(placed.group)
    const wanted = placed.nodes.includes(state.options.self)
    if (group === undefined && wanted) bring(turn, placed.group)
    else if (group !== undefined && !wanted && mayRetire(turn, group, placed)) retire(turn, group)
    else if (group !== undefined) noticeDropped(turn, group, wanted)
  }
}

/**
 * The group has let it go, for good: it is as wanted, without this replica. One that was let in again since has heard
 * so from its log before anybody counted it.
 */
function mayRetire(turn: Turn, group: Group, placed: PlacedShard): boolean {
  const { raft } = group
  // What a newcomer opened before it had the map: nobody can count on it.
  if (isEmpty(group) && !isStillListed(turn.state, placed)) return true
  if (!placed.settled || raft === null) return false
  const last = raft.configs.at(-1)
  if (last === undefined || last.index <= placed.settledAt || !isMember(last.config, group.replica))
    return true
  return group.isDropped && last.index > raft.commit && isMapNewerThan(turn, last)
}

/** What went from here is wanted here again. One of an earlier life is opened like any that is missing. */
function bring(turn: Turn, id: GroupId): void {
  const { state } = turn
  const before = state.replicas.retired.get(id)
  if (before === undefined || before.phase === 'clearing') return
  state.replicas.retired.delete(id)
  // An install that was cut short has left its mark, with keys that may be another replica's by now.
  for (const row of [...finishInstall(id), unmarkRetired(id)]) overlayPut(state.overlay, row)
  const { group } = before
  if (group === null) return
  note(turn, 'info', 'A shard replica is assigned to this node again', { group: id })
  group.range = NO_KEYS
  group.quarantined = null
  state.groups.set(id, group)
  stepGroup(turn, group, { kind: 'stateLost' })
  if (state.admission.admitted) stepGroup(turn, group, { kind: 'admitted' })
}

/** It has neither a state nor a log, and nothing is on its way. */
const isEmpty = ({ machine, installing, raft }: Group): boolean =>
  machine.installing && installing === null && raft !== null && raft.lastIndex === 0

function retire(turn: Turn, group: Group): void {
  const { state } = turn
  const { id } = group
  // A snapshot may have been cut short, before the last start or since.
  const wasEmpty = isEmpty(group) && group.machine.shard === null && !group.mayHaveRows && !group.rangeLost
  if (!reclaimRange(state, group)) return
  // A split may have made it smaller since it came here.
  const claimed = group.machine.shard?.range ?? group.range
  if (id === META_GROUP || claimed === null) return
  const range = keysToClear(state, claimed, id)
  note(turn, 'info', 'A shard replica moved to another node: deleting its data here', { group: id })
  const hasAllVersions = hasState(group)
  closeReplica(turn, group)
  // A newcomer begins with every shard that there is: of those that are not for it nothing has come.
  if (wasEmpty) state.replicas.retired.set(id, { group, range, phase: 'gone' })
  else clearRetired(turn, group, range, hasAllVersions)
}

export function clearRetired(turn: Turn, group: Group, range: KeyRange, hasAllVersions: boolean): void {
  const { state } = turn
  const { id } = group
  const retired: Retired = { group, range, phase: 'clearing' }
  state.replicas.retired.set(id, retired)
  overlayPut(state.overlay, retiredRow(id, { phase: 'clearing', range }, state.options.checksum))
  afterNextSync(turn, later => clear(later, id, retired, hasAllVersions))
}

/** Takes the replica out of everything that this node does. Its rows stay. */
export function closeReplica(turn: Turn, group: Group): void {
  const { state } = turn
  const { id } = group
  suspendWatchers(turn, group)
  leaveWatchers(turn, group)
  dropTasks(turn, id)
  state.groups.delete(id)
  state.unsettled.delete(group)
  turn.touched.delete(group)
  state.flushing.dirty.delete(group)
  state.flushing.flushed.delete(id)
  state.timers.armed.delete(id)
  state.beats.groups.delete(group)
  if (group.ledTerm !== 0) leadershipLost(turn, group)
  group.ledTerm = 0
  group.knownLeader = NO_REPLICA
  // A write that is under way may still end: nothing is applied by it.
  if (group.raft !== null) step(group.raft, { kind: 'stateLost' })
  group.installing = null
  group.waitingOffer = null
  group.cleared = null
  forgetState(group.machine)
  resetApplying(group.applying)
  sendElsewhere(turn, group)
}

/** Whoever asked for something goes where the shard is now; of what was proposed nobody here will hear. */
function sendElsewhere(turn: Turn, group: Group): void {
  const { proposals } = group
  for (const [, { call }] of proposals.entries()) failCall(turn, call, 'timeoutLeaderFailure', 'unknown')
  proposals.clear()
  const calls: Call[] = [...group.proposing, ...group.waiting, ...group.follows, ...takeReads(group)]
  group.proposing = []
  group.waiting = []
  group.follows = []
  for (const call of calls) if (!call.done) turn.routing.push(call)
}

function clear(turn: Turn, group: GroupId, retired: Retired, hasAllVersions: boolean): void {
  clearRows(turn, {
    group,
    range: retired.range,
    hasAllVersions,
    goesOn: () => turn.state.replicas.retired.get(group) === retired,
    cleared: () => undefined,
    done: later => {
      retired.phase = 'gone'
      const mark = { phase: 'gone', range: retired.range } as const
      overlayPut(later.state.overlay, retiredRow(group, mark, later.state.options.checksum))
    },
  })
}

/** What went in an earlier life, and may not have been cleared to the end. */
function readMarks(turn: Turn, meta: MetaState): void {
  const { state } = turn
  const { replicas } = state
  // A group that is still loading may turn out to be nothing but such a mark.
  if (replicas.marks === 'reading' || !areClaimsKnown(state)) return
  replicas.marks = 'reading'
  // Also of shards that are no longer on the map, because they were merged.
  const all = Array.from({ length: meta.nextGroup - 1 }, (_, at) => groupId(at + 1))
  const groups = all.filter(group => !state.groups.has(group))
  runTask(turn, {
    group: META_GROUP,
    view: null,
    step: readRows(groups),
    done: (later, rows) => {
      replicas.marks = 'read'
      groups.forEach((group, at) => {
        const row = rows[at] ?? null
        if (row === null || state.groups.has(group) || replicas.dissolved.has(group)) return
        const retired = retiredBy(state, group, row)
        if (retired === null) return
        replicas.retired.set(group, retired)
        if (retired.phase === 'clearing') clear(later, group, retired, false)
      })
    },
    failed: () => {
      replicas.marks = 'unread'
    },
    holdsLayers: false,
  })
}

/** Null: the mark is damaged. The search of the store finds such a replica, and starts it without a state. */
function retiredBy(state: NodeState, group: GroupId, mark: Uint8Array): Retired | null {
  try {
    const { phase, range } = readRetired(group, mark, state.options.checksum)
    return { group: null, phase, range: phase === 'gone' ? range : keysToClear(state, range, group) }
  } catch (error) {
    if (error instanceof CorruptRecordError) return null
    throw error
  }
}

function* readRows(
  groups: readonly GroupId[],
): Generator<StoreNeed, readonly (Uint8Array | null)[], StoreAnswer> {
  const { values } = yield { gets: groups.map(retiredKey), scans: [] }
  return values
}
