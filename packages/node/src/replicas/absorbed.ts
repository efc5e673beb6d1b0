import { assert, EMPTY, equalBytes, isEmptyRange, type GroupId, type LogBase } from '@kvorum/model'
import { beginInstall, finishInstall, overlayPut, unmarkRetired } from '@kvorum/machine'
import { MERGES_FROM_LEVEL } from '@kvorum/placement'
import { termAt } from '@kvorum/raft'
import { termIn } from '../consensus/startRaft.js'
import { areClaimsKnown, hasState } from '../state/groupMachine.js'
import { isAbsorbed, levelInUse, metaOf } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import type { RecoveredGroup } from '../state/types.js'
import { clearRows } from '../store/clearRows.js'
import { afterNextSync } from '../store/flush.js'
import { stopBorrowing } from '../transactions/lending.js'
import { restartMerged } from '../watch/merged.js'
import { isServedByOther, keysToClear, NO_KEYS } from './claims.js'
import { closeReplica } from './replicas.js'

/** Removes what this node still has of shards that were merged into others. Part of the duties. */
export function tendAbsorbed(turn: Turn): void {
  const { state } = turn
  if (levelInUse(state) < MERGES_FROM_LEVEL) return
  for (const group of state.groups.values())
    if (isAbsorbed(state, group.id) && isUseless(state, group)) discard(turn, group)
  for (const [id, { phase, group }] of state.replicas.retired) {
    if (phase !== 'gone' || !isAbsorbed(state, id)) continue
    if (!state.groups.has(id)) dissolveRetired(state, id, group)
    else if (group !== null) state.replicas.dissolved.add(id)
    forget(state, id)
  }
  for (const [id, { waiting }] of state.remotes)
    if (waiting.length === 0 && isAbsorbed(state, id)) state.remotes.delete(id)
  const { askedUntil } = state.authFences
  for (const [id, until] of askedUntil) if (until <= turn.now && isAbsorbed(state, id)) askedUntil.delete(id)
}

/** The replica before it may still have the merge ahead in its log. */
function isUseless(state: NodeState, { raft, quarantined, range }: Group): boolean {
  // With a damaged log it was never loaded, so nobody knows which rows are its own.
  if (!areClaimsKnown(state) || (raft === null && quarantined !== null)) return false
  if (range === null || isEmptyRange(range)) return true
  const left = [...state.groups.values()].find(
    other => hasState(other) && other.range?.end != null && equalBytes(other.range.end, range.start),
  )
  if (left === undefined) return true
  const epoch = metaOf(state)?.shards.shards.find(({ group }) => group === left.id)?.epoch ?? 0
  return !isAbsorbed(state, left.id) && left.machine.shard!.epoch >= epoch
}

/** Behind the mark of a snapshot, so that a restart finds a replica without a state, and begins again. */
function discard(turn: Turn, group: Group): void {
  const { state } = turn
  const claimed = group.range ?? NO_KEYS
  const range = hasState(group) ? claimed : keysToClear(state, claimed, group.id)
  const rows = { group: group.id, range, hasAllVersions: hasState(group) }
  assert(
    !isServedByOther(state, rows.range, group.id),
    () => `the old replica of shard ${group.id} has keys that another replica of this node serves`,
  )
  note(turn, 'info', 'Deleting the old replica of a shard that was merged', { group: group.id })
  for (const row of beginInstall(rows, EMPTY, state.options.checksum)) overlayPut(state.overlay, row)
  dissolve(turn, group)
  state.replicas.retired.set(group.id, { group: null, range: rows.range, phase: 'clearing' })
  afterNextSync(turn, later => {
    clearRows(later, {
      ...rows,
      goesOn: () => true,
      cleared: () => undefined,
      done: () => forget(state, group.id),
    })
  })
}

/**
 * A replica that moved away kept its log in case the shard came back. It has no state that needs the entries, so the
 * committed ones go at once. The rest stays, as in `dissolve`. `group` is null if it moved before this node started.
 */
function dissolveRetired(state: NodeState, id: GroupId, group: Group | null): void {
  const base = group === null ? recoveredCommit(state.dormant.groups.get(id)) : durableCommit(group)
  if (base !== null) state.persisting.released.set(id, base)
  if (group !== null) group.raft = null
  state.replicas.dissolved.add(id)
  state.dormant.groups.delete(id)
  state.hub.shards.delete(id)
}

/** The last committed entry on the disk. Null: there is none, or the log is damaged. */
function durableCommit({ raft, quarantined }: Group): LogBase | null {
  if (raft === null || quarantined !== null) return null
  const index = Math.min(raft.commit, raft.stable)
  return index > raft.base.index ? { index, term: termAt(raft, index)! } : null
}

/** The same for a log that was only read at the start. */
function recoveredCommit(log: RecoveredGroup | undefined): LogBase | null {
  if (log === undefined || log.corrupt !== null) return null
  const index = Math.min(log.hardState.commit, log.lastIndex)
  return index > log.base.index ? { index, term: termIn(log, index)! } : null
}

function forget({ replicas, overlay }: NodeState, id: GroupId): void {
  replicas.retired.delete(id)
  for (const row of [...finishInstall(id), unmarkRetired(id)]) overlayPut(overlay, row)
}

/**
 * The replica ends for good. Its entries leave the log once the store no longer needs them. Its term, its vote and the end of its
 * log stay: an old snapshot can make this node repeat the split, and a replica that had forgotten them could elect a leader
 * that never heard of the freeze.
 */
export function dissolve(turn: Turn, group: Group): void {
  const { state } = turn
  const { id, raft, machine } = group
  const base = { index: machine.applied, term: machine.appliedTerm }
  restartMerged(turn, group)
  closeReplica(turn, group)
  stopBorrowing(turn, id)
  group.raft = null
  state.replicas.dissolved.add(id)
  state.hub.shards.delete(id)
  for (const stream of state.streams.values()) if (stream.group === group) stream.waiting = null
  if (raft !== null && base.index > raft.base.index)
    afterNextSync(turn, () => state.persisting.released.set(id, base))
}
