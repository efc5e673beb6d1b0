import type { AbsorbCommand, GroupId } from '@kvorum/model'
import type { Machine } from '@kvorum/machine'
import { termAt } from '@kvorum/raft'
import { callMoved } from '../calls/moved.js'
import { stepGroup } from '../consensus/consensus.js'
import { takeReads } from '../reads/reads.js'
import { resetApplying } from '../state/applying.js'
import { hasState, isFrozen } from '../state/groupMachine.js'
import { isAbsorbed, leads, metaOf } from '../state/membership.js'
import { hurryDuties, note, type Group, type Turn } from '../state/state.js'
import { dropTasks } from '../store/tasks.js'
import { restartMerged } from '../watch/merged.js'
import { dissolve } from './absorbed.js'
import { areClaimsKnown } from './claims.js'

/**
 * This node's replica of the shard that the next entry of `left` absorbs. Null: it is not frozen here, and the entry waits. Its
 * group may have no leader any more, but a majority has the freeze in its log. The others take a snapshot of the merged shard,
 * and only when the map proves that somebody has one.
 */
export function frozenRight(turn: Turn, left: Group, { right: id, frozenBy }: AbsorbCommand): Machine | null {
  const { state } = turn
  const right = state.groups.get(id)
  const raft = right !== undefined && hasState(right) ? right.raft : null
  const isOver = isAbsorbed(state, id)
  left.applying.lacksRightSince ??= turn.now
  // The store must know that the map has changed before the rows of the right shard go; see beginMerge.
  if (!isOver && metaOf(state)?.merge?.right !== id) return null
  if (right !== undefined && raft !== null) {
    if (isFrozen(right.machine)) return right.machine.shard
    if (termAt(raft, frozenBy.index) === frozenBy.term) {
      if (raft.commit < frozenBy.index) stepGroup(turn, right, { kind: 'committed', entry: frozenBy })
      return null
    }
  }
  if (isOver && areClaimsKnown(state) && !leads(left)) askForSnapshot(turn, left)
  return null
}

function askForSnapshot(turn: Turn, left: Group): void {
  note(turn, 'info', 'This node missed a merge, and needs a snapshot of the merged shard', { group: left.id })
  left.machine.installing = true
  dropTasks(turn, left.id)
  turn.routing.push(...takeReads(left))
  resetApplying(left.applying)
  stepGroup(turn, left, { kind: 'stateLost' })
}

/** An entry of `left` has absorbed the right shard, which is no longer a replica of this node. */
export function absorbHere(turn: Turn, left: Group, right: GroupId): void {
  left.range = left.machine.shard!.range
  left.applying.lacksRightSince = null
  left.refusesPreparesUntil = 0
  const absorbed = turn.state.groups.get(right)!
  moveWrites(turn, absorbed)
  dissolve(turn, absorbed)
  restartMerged(turn, left)
  note(turn, 'info', 'Shards merged', { group: left.id, right })
  hurryDuties(turn)
}

/** They are behind the freeze in its log: committed or not, no replica carries them out. */
function moveWrites(turn: Turn, frozen: Group): void {
  for (const [index, { call }] of frozen.proposals.entries()) {
    if (call.stamp === null) continue
    frozen.proposals.delete(index)
    callMoved(turn, frozen, call)
  }
}
