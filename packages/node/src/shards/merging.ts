import {
  encodeShardCommand,
  META_GROUP,
  type ClientRequest,
  type GroupId,
  type MergeCommand,
  type Millis,
  type ReplicaId,
  type Term,
} from '@kvorum/model'
import { isHome, type Machine } from '@kvorum/machine'
import { encodeMetaCommand, freeze, mayAbsorb, type Merge } from '@kvorum/placement'
import { hasQuorum, isMember, termAt, type Raft } from '@kvorum/raft'
import { openCall, type Call } from '../calls/calls.js'
import { proposeOwn } from '../calls/ownCommands.js'
import { makeWay } from '../consensus/consensus.js'
import { hasState, isFrozen } from '../state/groupMachine.js'
import { leads, metaOf } from '../state/membership.js'
import { hurryDuties, type Group, type Turn } from '../state/state.js'

/**
 * The leader of the left shard carries out the merge that the meta group has begun. Every step may be repeated, and the next one
 * follows from its own replicas of the two shards, so whoever leads next goes on.
 *
 *     freeze the right shard --> absorb it --> tell the home of sessions --> finishMerge
 */
export interface MergeDuty {
  readonly right: GroupId
  readonly term: Term
  readonly since: Millis
  /** The step that is under way, or the last one. */
  call: Call | null
  /** A step that succeeded is not sent again before this: the replicas here hear of it a moment later. */
  sent: { readonly kind: string; readonly until: Millis } | null
  isHomeTold: boolean
  /** The shard whose transactions have to end before the next step. */
  waitsFor: GroupId | null
}

/** In election timeouts. Transactions that wait for another shard must not keep all new ones out. */
const TRIES_FOR = 4
const RESTS_FOR = 6

/** Part of the duties. */
export function driveMerge(turn: Turn): void {
  const { state, now } = turn
  const merge = metaOf(state)?.merge ?? null
  const left = merge === null ? undefined : state.groups.get(merge.left)
  if (merge === null || left === undefined || !leads(left) || !hasState(left)) {
    state.merging = null
    return
  }
  if (state.merging?.right !== merge.right || state.merging.term !== left.ledTerm)
    state.merging = {
      right: merge.right,
      term: left.ledTerm,
      since: now,
      call: null,
      sent: null,
      isHomeTold: false,
      waitsFor: null,
    }
  if (state.merging.call?.done === false) return
  const shard = left.machine.shard!
  // Finishing must not wait for this term's first commit: that may need a member which takes no snapshot until the map has changed.
  if (shard.epoch >= merge.epoch) finish(turn, state.merging, shard)
  else if (left.revisions?.open === true) freezeOrAbsorb(turn, state.merging, merge, left)
}

function freezeOrAbsorb(turn: Turn, duty: MergeDuty, { epoch }: Merge, left: Group): void {
  const { state, now } = turn
  const { electionTimeoutMs } = state.options
  const elapsed = (now - duty.since) / electionTimeoutMs
  const right = state.groups.get(duty.right)
  if (right === undefined || right.raft === null || !hasState(right) || isLogNeeded(right)) {
    if (elapsed > TRIES_FOR) makeWay(turn, left)
    return
  }
  // A leader that is leaving the shard could take the only merged copy with it.
  if (!left.raft!.config.voters.includes(left.replica)) return
  if (!isSharedMajority(turn, left.raft!, right.raft)) return
  const { compactRevision: compacted, reclaimed } = left.machine.shard!
  if (compacted < metaOf(state)!.compacted || reclaimed !== compacted) return
  if (!isFrozen(right.machine) && elapsed % (TRIES_FOR + RESTS_FOR) > TRIES_FOR) return
  left.refusesPreparesUntil = now + electionTimeoutMs
  if (!isDrained(duty, left)) duty.waitsFor = left.id
  else if (isFrozen(right.machine)) {
    // Not the freeze itself: a long command before it may be published behind it.
    const frozenBy = { index: right.raft.commit, term: termAt(right.raft, right.raft.commit)! }
    duty.call = proposeOwn(turn, left, null, { kind: 'absorb', right: right.id, epoch, frozenBy })
  } else send(turn, duty, right.id, { kind: 'freeze', compacted })
}

/**
 * Only members that get the frozen shard can help to commit `absorb`. While the two shards change their members, each at its own
 * pace, there may be too few of those. A voter that the right shard has let go would wait in vain, and then help without a copy.
 */
function isSharedMajority({ state, now }: Turn, left: Raft, right: Raft): boolean {
  if (![...left.config.voters, ...left.config.outgoing].every(id => isMember(right.config, id))) return false
  const isHeard = (id: ReplicaId): boolean =>
    id === left.id || (left.progress.get(id)?.heardAt ?? -Infinity) > now - state.options.electionTimeoutMs
  return hasQuorum(left.config, { has: id => right.config.voters.includes(id) && isHeard(id) })
}

/** Its log ends with the merge, and a member may still need that to apply a split. */
const isLogNeeded = ({ awaitsRightHalf, machine }: Group): boolean => awaitsRightHalf && !isFrozen(machine)

function finish(turn: Turn, duty: MergeDuty, merged: Machine): void {
  if (isHome(merged) || duty.isHomeTold)
    send(turn, duty, META_GROUP, { kind: 'finishMerge', right: duty.right })
  else send(turn, duty, turn.state.shards.shards[0]!.group, { kind: 'widenSessions', range: merged.range })
}

type Step = MergeCommand | { readonly kind: 'finishMerge'; readonly right: GroupId }

const requestOf = (step: Step): ClientRequest =>
  step.kind === 'finishMerge'
    ? { kind: 'meta', command: encodeMetaCommand(step) }
    : { kind: 'write', ranges: [], command: encodeShardCommand(step) }

function send(turn: Turn, duty: MergeDuty, group: GroupId, step: Step): void {
  if (duty.sent?.kind === step.kind && turn.now < duty.sent.until) return
  const due = turn.now + turn.state.options.electionTimeoutMs * 2
  const done = (later: Turn, { ok }: { readonly ok: boolean }): void => {
    if (!ok) return
    duty.sent = { kind: step.kind, until: due }
    duty.isHomeTold ||= step.kind === 'widenSessions'
    hurryDuties(later)
  }
  duty.call = openCall(turn, { kind: 'own', done }, requestOf(step), due)
  if (duty.call === null) return
  duty.call.group = group
  turn.routing.push(duty.call)
}

/** If it was refused, the transactions that were in its way are over when it comes again. */
export function freezeApplied(turn: Turn, right: Group): void {
  right.refusesPreparesUntil = turn.now + turn.state.options.electionTimeoutMs
  const duty = turn.state.merging
  if (isFrozen(right.machine)) hurryDuties(turn)
  else if (duty?.right === right.id && !isDrained(duty, right)) duty.waitsFor = right.id
}

/** New transactions are refused meanwhile, so the merge goes on as soon as the last old one has ended. */
export function resumeMerge(turn: Turn, group: Group): void {
  const duty = turn.state.merging
  if (duty?.waitsFor !== group.id || !isDrained(duty, group)) return
  duty.waitsFor = null
  hurryDuties(turn)
}

function isDrained({ right }: MergeDuty, { id, machine }: Group): boolean {
  const { transactions } = machine.revisions
  return id === right ? freeze(transactions) !== null : mayAbsorb(transactions)
}
