import { LIMITS, META_GROUP, NO_REPLICA, type Index } from '@kvorum/model'
import { committedIndex, purgeLog, termAt, type Raft } from '@kvorum/raft'
import type { Group, NodeState, Turn } from '../state/state.js'
import { bytesUpTo, countPurged, purgeableByBytes } from './logBytes.js'

/** Enough could be purged after a sync to be worth one. */
export function wantsPurge(turn: Turn, group: Group): boolean {
  const { snapshotEntries, snapshotBytes } = turn.state.options.limits
  const { raft, machine, logBytes } = group
  if (raft === null || machine.installing || group.quarantined !== null) return false
  const to = purgeableUpTo(turn, group, machine.applied)
  if (to <= raft.base.index) return false
  return (
    to - raft.base.index >= snapshotEntries ||
    bytesUpTo(logBytes, to) - bytesUpTo(logBytes, raft.base.index) >= snapshotBytes
  )
}

/** Lets the log forget what the store holds durably, but for a tail that slow followers may still want. */
export function purge(turn: Turn, group: Group): void {
  const { raft } = group
  if (raft === null || group.quarantined !== null) return
  const to = purgeableUpTo(turn, group, Math.min(group.durableApplied, raft.applied))
  if (to <= raft.base.index) return
  purgeLog(raft, to)
  countPurged(group.logBytes, to)
  turn.touched.add(group)
}

/** The tail that stays is bounded twice, by entries and by bytes; of what is not in the store all stays. */
function purgeableUpTo(turn: Turn, group: Group, held: Index): Index {
  const { catchUpEntries, catchUpBytes } = turn.state.options.limits
  const tail = Math.max(held - catchUpEntries, purgeableByBytes(group.logBytes, catchUpBytes))
  return Math.min(held, Math.max(tail, group.logBytes.cutAt), purgeableForSnapshots(turn.state, group))
}

/**
 * A follower goes on from the index of its snapshot, so the entries behind that stay while it is sent. So do those without which
 * the holder of a second copy would need a snapshot. Both only as long as the disk has room.
 */
export function purgeableForSnapshots({ streams, diskRoom, options }: NodeState, group: Group): Index {
  if (diskRoom.room !== 'enough') return Infinity
  if (group.awaitsRightHalf) return 0
  const copied = group.id === META_GROUP ? Infinity : copiedUpTo(group.raft!)
  if (streams.size === 0) return copied
  let oldest = Infinity
  for (const { group: sent, source } of streams.values())
    if (sent === group && source !== null) oldest = Math.min(oldest, source.meta.index)
  const heldBytesMax = LIMITS.heldLogFactor * options.limits.catchUpBytes
  return Math.min(copied, Math.max(oldest, purgeableByBytes(group.logBytes, heldBytesMax)))
}

/**
 * How far a majority has both the log and a state. That is less than the commit index if a replica without a state has helped to
 * commit, and the second copy is then on a replica that is behind. See docs/decisions/0036-never-a-single-copy.md.
 */
function copiedUpTo(raft: Raft): Index {
  // This replica may be the next leader, and cannot tell yet.
  if (raft.role !== 'leader') return raft.leader === NO_REPLICA ? 0 : beforeElections(raft)
  const withState = committedIndex(raft.config, id => {
    if (id === raft.id) return raft.lastIndex
    const progress = raft.progress.get(id)
    return progress?.hasState === true ? progress.match : 0
  })
  return Math.min(withState, beforeElections(raft))
}

/**
 * The last committed entry that is not the first of its term. Those after it prove nothing: a leader counts itself for its first entry
 * even if it cannot apply it, and a follower takes that entry once it has been stuck for long.
 */
function beforeElections(raft: Raft): Index {
  const least = Math.max(raft.base.index, raft.commit - LIMITS.heldElectionsMax)
  let index = raft.commit
  while (index > least && termAt(raft, index) !== termAt(raft, index - 1)) index--
  return index
}
