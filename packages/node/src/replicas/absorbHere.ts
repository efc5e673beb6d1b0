import type { AbsorbCommand, GroupId, Index } from '@kvorum/model'
import type { Machine } from '@kvorum/machine'
import { termAt } from '@kvorum/raft'
import { callMoved } from '../calls/moved.js'
import { stepGroup } from '../consensus/consensus.js'
import { takeReads } from '../reads/reads.js'
import { resetApplying } from '../state/applying.js'
import { areClaimsKnown, hasState, isFrozen } from '../state/groupMachine.js'
import { isAbsorbed, leads, metaOf, nodeOfReplica } from '../state/membership.js'
import { hurryDuties, note, type Group, type NodeState, type Turn } from '../state/state.js'
import { dropTasks } from '../store/tasks.js'
import { restartMerged } from '../watch/merged.js'
import { dissolve } from './absorbed.js'

/**
 * In election timeouts. A member that is only a moment behind should not need a snapshot of both shards, so the leader of the right
 * shard stays a little to send it the freeze, and the member waits a little longer than that.
 */
const SENDS_FOR = 0.25
const EXPECTS_FOR = 0.5

/**
 * This node's replica of the shard that the next entry of `left` absorbs. Null: not yet, and the entry waits. Its
 * group may have no leader any more, but a majority has the freeze in its log. The others take a snapshot of the merged shard,
 * and only when the map proves that somebody has one.
 */
export function frozenRight(turn: Turn, left: Group, { right: id, frozenBy }: AbsorbCommand): Machine | null {
  const { state } = turn
  const right = state.groups.get(id)
  const raft = right !== undefined && hasState(right) ? right.raft : null
  const isOver = isAbsorbed(state, id)
  left.applying.lacksRightSince ??= turn.now
  const waited = (turn.now - left.applying.lacksRightSince) / state.options.electionTimeoutMs
  // The store must know that the map has changed before the rows of the right shard go; see beginMerge.
  if (!isOver && metaOf(state)?.merge?.right !== id) return null
  if (right !== undefined && raft !== null) {
    if (isFrozen(right.machine))
      return waited < SENDS_FOR && owesEntry(state, right, frozenBy.index) ? null : right.machine.shard
    if (termAt(raft, frozenBy.index) === frozenBy.term) {
      if (raft.commit < frozenBy.index) stepGroup(turn, right, { kind: 'committed', entry: frozenBy })
      return null
    }
    if (waited < EXPECTS_FOR) return null
  }
  if (isOver && areClaimsKnown(state) && !leads(left)) askForSnapshot(turn, left)
  return null
}

/** Whether this node leads the group, and has yet to send the entry to a member that could take it. */
function owesEntry({ peers }: NodeState, group: Group, index: Index): boolean {
  if (!leads(group)) return false
  return [...group.raft!.progress.values()].some(({ id, kind, match, next, wantsSnapshot }) => {
    const node = nodeOfReplica(group, id)
    if (node === null || peers.get(node)?.connected !== true || wantsSnapshot) return false
    return kind === 'replicate' ? next <= index : kind === 'probe' && match < index
  })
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
    if (call.request.kind !== 'write') continue
    frozen.proposals.delete(index)
    callMoved(turn, frozen, call)
  }
}
