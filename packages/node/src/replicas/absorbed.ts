import { assert, EMPTY, equalBytes, isEmptyRange, type GroupId } from '@kvorum/model'
import { beginInstall, finishInstall, overlayPut, unmarkRetired } from '@kvorum/machine'
import { MERGES_FROM_LEVEL } from '@kvorum/placement'
import { hasState } from '../state/groupMachine.js'
import { isAbsorbed, levelInUse, metaOf } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import { clearRows } from '../store/clearRows.js'
import { afterNextSync } from '../store/flush.js'
import { stopBorrowing } from '../transactions/lending.js'
import { restartMerged } from '../watch/merged.js'
import { areClaimsKnown, isServedByOther, NO_KEYS } from './claims.js'
import { closeReplica } from './replicas.js'

/** Removes what this node still has of shards that were merged into others. Part of the duties. */
export function tendAbsorbed(turn: Turn): void {
  const { state } = turn
  if (levelInUse(state) < MERGES_FROM_LEVEL) return
  for (const group of state.groups.values())
    if (isAbsorbed(state, group.id) && isUseless(state, group)) discard(turn, group)
  for (const [id, { phase, group }] of state.replicas.retired) {
    if (phase !== 'gone' || !isAbsorbed(state, id)) continue
    if (group !== null) state.replicas.dissolved.add(id)
    forget(state, id)
  }
  for (const [id, { waiting }] of state.remotes)
    if (waiting.length === 0 && isAbsorbed(state, id)) state.remotes.delete(id)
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
  const rows = { group: group.id, range: group.range ?? NO_KEYS, hasAllVersions: hasState(group) }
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
