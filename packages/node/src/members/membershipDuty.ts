import { META_GROUP, NO_REPLICA, type Millis, type NodeId, type ReplicaId, type Term } from '@kvorum/model'
import { isTaken, operationOn, placedShard, type MetaCommand, type MetaState } from '@kvorum/placement'
import { configAt, isReadyToVote, isVoter, proposeConfig, type ConfigChange } from '@kvorum/raft'
import { openCall } from '../calls/calls.js'
import { proposeMeta } from '../calls/metaProposals.js'
import { makeWay } from '../consensus/consensus.js'
import { routeCall } from '../requests/dispatch.js'
import { isMissingForGood } from '../shards/balanceView.js'
import { inOracleMode, leads, levelInUse, metaOf, nodeOfReplica } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import { isNeededElsewhere, isRemoved } from './counted.js'
import { isAsWanted, nextChange } from './membershipPlan.js'

/**
 * Each group's leader brings its group to what the meta group's state wants, step by step, as a duty: whoever
 * leads next goes on where the log stands. What it knows of the meta group must be as new as its leadership, or it
 * might let in again whom an earlier leader had let go; so a leader of another group first asks.
 *
 * The meta group lets a member go last: one that leads another group, or is its only voter, must go on hearing
 * what it has to do there.
 */
export function driveMembership(turn: Turn, group: Group): void {
  const { state } = turn
  const { raft } = group
  const meta = metaOf(state)
  if (raft === null || raft.role !== 'leader' || raft.commit < raft.termStart || meta === null) return
  const caughtUp = (id: ReplicaId): boolean => {
    const progress = raft.progress.get(id)
    if (progress === undefined || progress.heardAt <= turn.now - state.options.electionTimeoutMs) return false
    return isReadyToVote(raft, progress)
  }
  const mayGo = (id: ReplicaId): boolean => {
    if (group.id !== META_GROUP) return !votesOnMerge(state, meta, group, id)
    const node = nodeOfReplica(group, id)
    return node === null || !isNeededElsewhere(state, node)
  }
  const change = nextChange(raft.config, meta, raft.id, caughtUp, mayGo, group.id)
  if (change === null) {
    tellPlaced(turn, group, meta)
    return
  }
  if (raft.transfer !== null || mayHaveSplitAhead(group) || !knowsEnough(turn, group)) return
  if (waitsForRightHalf(turn, group, change)) return
  if (change.remove.includes(raft.id) && mayMerge(state, group)) {
    makeWay(turn, group)
    return
  }
  if (proposeConfig(raft, turn.wall, change).ok) {
    turn.touched.add(group)
    note(turn, 'info', 'Changing the members of a group', {
      group: group.id,
      learners: change.addLearners.length,
      promoted: change.promote.length,
      removed: change.remove.length,
    })
  }
}

/**
 * The right half of a split begins with the members that the left has at the split. One that goes must hear of it before: else the
 * right half counts on the vote of somebody who never gets a replica of it.
 *
 * A committed split is not enough: it may wait behind a long command that a later entry publishes. Once the leader has applied the split,
 * its commit index covers that entry too. Any entry of an earlier term may be a split.
 */
const mayHaveSplitAhead = ({ raft, machine, stamping: { splits } }: Group): boolean =>
  machine.applied < (splits.term === raft!.term ? splits.last : raft!.termStart)

/**
 * Until a majority has the right half of a split, its second copy may be in a replica of this shard that has not applied the split.
 * That replica must not go, and nobody may come to lead whose log is too short for it. One that is behind must stay too: the right half may
 * need its vote, and it needs a snapshot of this shard first.
 */
function waitsForRightHalf(turn: Turn, left: Group, { promote, remove }: ConfigChange): boolean {
  if (!left.awaitsRightHalf || promote.length + remove.length === 0) return false
  if (!isRemoved(turn.state)) return true
  // The right half may have let this member go without a word, so another has to decide.
  const stays = (node: NodeId | null): boolean => node !== null && !turn.state.roster.removed.includes(node)
  if (!left.raft!.config.voters.some(id => stays(nodeOfReplica(left, id)))) return false
  makeWay(turn, left, stays)
  return true
}

/** A voter of the left shard needs its replica of the right one to commit their merge, so the left shard lets it go first. */
function votesOnMerge(state: NodeState, { merge }: MetaState, right: Group, id: ReplicaId): boolean {
  if (merge?.right !== right.id) return false
  const left = state.groups.get(merge.left)?.raft ?? null
  // Assume that everybody votes there, except this leader: the left shard may have removed it without telling it.
  if (left === null || left.lost || left.leader === NO_REPLICA) return id !== right.replica
  return isVoter(configAt(left, left.commit), id)
}

/**
 * The leader of such a shard never removes itself. The others may have a merge in their logs and lack the rows of its right half, and
 * nothing tells the leader so. A successor changes the members only after it has applied that merge, so a whole copy always stays.
 */
const mayMerge = (state: NodeState, { id }: Group): boolean => id !== META_GROUP && inOracleMode(state)

/** The group is as it was wanted, and has decided so: whoever it let go may go for good. */
function tellPlaced(turn: Turn, group: Group, meta: MetaState): void {
  const { raft } = group
  const placed = placedShard(meta, group.id)
  const last = raft?.configs.at(-1)
  if (placed === undefined || placed.settled || raft === null || last === undefined) return
  // The right half of a split inherits this state, and may still count a member that the left has let go.
  if (operationOn(meta, group.id) !== undefined) return
  const isDead = (node: NodeId): boolean => isMissingForGood(turn, node)
  if (last.index > raft.commit || !isAsWanted(last.config, meta, group.id, isDead)) return
  proposeMeta(turn, { kind: 'shardPlaced', group: group.id, nodes: placed.nodes, index: last.index })
}

/** Whether what a leader knows of the members is as new as its leadership. */
export interface MembersKnown {
  /** The term of the leadership for which it is. */
  term: Term
  /** The meta group is being asked; not again before this. */
  askedUntil: Millis
}

function knowsEnough(turn: Turn, group: Group): boolean {
  const raft = group.raft!
  if (group.id === META_GROUP) return group.machine.applied >= raft.termStart
  const { members } = group
  if (members.term === raft.term) return true
  if (turn.now < members.askedUntil) return false
  members.askedUntil = turn.now + turn.state.options.electionTimeoutMs * 2
  const origin = { kind: 'members', group: group.id, term: raft.term } as const
  const call = openCall(turn, origin, { kind: 'barrier' }, members.askedUntil)
  if (call !== null) routeCall(turn, call)
  return false
}

/** What the log should bind: founders speak for themselves once they take part, newcomers are spoken for. */
export function bindCommand(state: NodeState, meta: MetaState, group: Group): MetaCommand | null {
  const { self } = state.options
  for (const seat of meta.membership.seats) {
    if (isTaken(seat)) continue
    if (seat.node === self && state.admission.admitted)
      return { kind: 'bindMember', node: self, incarnation: state.identity.incarnation }
    const peer = state.peers.get(seat.node)
    // One that was told who it is just before a level came into use may not know that level.
    if (peer === undefined || peer.level < levelInUse(state)) continue
    if (!seat.founder && leads(group) && peer.trusted && peer.record !== null)
      return { kind: 'bindMember', node: seat.node, incarnation: peer.record.incarnation }
  }
  return null
}
