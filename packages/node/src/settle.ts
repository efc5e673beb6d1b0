import {
  isAbsorb,
  META_GROUP,
  NO_LEASE,
  splitsShard,
  stamped,
  takesRevision,
  withBorrowedLeases,
  type Index,
} from '@kvorum/model'
import { hasReady, propose, takeReady, type Ready } from '@kvorum/raft'
import { armGroup } from './arming.js'
import { failCall, type Call } from './calls/calls.js'
import { commandOf } from './calls/commands.js'
import { callMoved } from './calls/moved.js'
import { awaitLeader, enterStage, markProgress } from './calls/stages.js'
import { routeMessages } from './consensus/consensus.js'
import { noteMerge } from './consensus/withheld.js'
import { mayBeInLog } from './members/levels.js'
import { mayLend } from './members/lentSessions.js'
import { askReads, readsConfirmed } from './reads/reads.js'
import { snapshotOffered } from './replicas/installQueue.js'
import { leadershipLost, leadershipWon } from './replicas/leadership.js'
import { beginStream } from './replicas/snapshotSend.js'
import { retryWaiting } from './requests/dispatch.js'
import {
  driveResolves,
  driveStamping,
  queueForRevision,
  splitEntriesProposed,
  stampUnused,
} from './revisions/leaderRevisions.js'
import { driveOracle } from './revisions/oracle.js'
import { isFrozen } from './state/groupMachine.js'
import { nodeOfReplica } from './state/membership.js'
import { note, type Group, type Turn } from './state/state.js'
import { mustAskAgain } from './transactions/homeAnswers.js'
import { lacksLease } from './transactions/leasedWrites.js'
import { diesBehindWaiting, lockWaitsOver, mayBeProposed, waitForLocks } from './transactions/lockOrder.js'
import { prepareForLog } from './transactions/proposing.js'
import { isLateExpiry } from './transactions/revoking.js'
import { NO_WAITING_WRITES, waitingWrites } from './transactions/waitingWrites.js'

/**
 * What comes out of raft: `collectReady` takes everything a group wants and acts on it, `settleGroup` does so
 * at the end of a turn, after handing in what clients asked for.
 */

/** Takes what the group has to say and acts on all of it but the write, which is the caller's; `upTo`: see takeReady. */
export function collectReady(turn: Turn, group: Group, diskFree: boolean, upTo?: Index): Ready {
  const ready = takeReady(group.raft!, diskFree, upTo)
  routeMessages(turn, group, ready.sendNow)
  if (ready.changed) leadershipChanged(turn, group)
  for (const read of ready.reads) readsConfirmed(turn, group, read)
  if (ready.fetch !== null) {
    turn.out.readLog.push({ group: group.id, ...ready.fetch })
  }
  for (const replica of ready.snapshots) beginStream(turn, group, replica)
  if (ready.install !== null) snapshotOffered(turn, group, ready.install)
  return ready
}

/** Everything a group does at the end of a turn except applying and writing. */
export function settleGroup(turn: Turn, group: Group): void {
  const { persisting } = turn.state
  if (group.raft === null) return
  markProgress(turn, group)
  proposeCalls(turn, group)
  driveStamping(turn, group)
  driveResolves(turn, group)
  driveOracle(turn, group)
  askReads(turn, group)
  if (hasReady(group.raft, false)) collectReady(turn, group, false)
  if (hasReady(group.raft, true)) persisting.pending.add(group)
  armGroup(turn, group)
}

function leadershipChanged(turn: Turn, group: Group): void {
  const { raft } = group
  if (raft === null) return
  const leads = raft.role === 'leader'
  if (group.ledTerm !== 0 && (!leads || raft.term !== group.ledTerm)) {
    group.ledTerm = 0
    leadershipLost(turn, group)
  }
  if (leads && group.ledTerm === 0) {
    group.ledTerm = raft.term
    group.ledSince = turn.now
    leadershipWon(turn, group)
  }
  if (raft.leader !== group.knownLeader) {
    group.knownLeader = raft.leader
    if (raft.leader !== 0) {
      turn.state.counters.groupLeaderChanges++
      if (group.id === META_GROUP) turn.state.counters.leaderChanges++
      note(turn, 'info', 'Leader elected', {
        group: group.id,
        term: raft.term,
        leader: (nodeOfReplica(group, raft.leader) ?? 0n).toString(16),
        handover: raft.term === group.handoverTerm,
      })
    }
  }
  retryWaiting(turn, group)
}

/** One append for everything that clients asked of this group in this turn. */
function proposeCalls(turn: Turn, group: Group): void {
  if (group.raft === null) return
  lockWaitsOver(turn.state, group)
  if (group.proposing.length === 0) return
  const calls: Call[] = []
  const items: { kind: 'normal'; data: Uint8Array }[] = []
  let splits = 0
  for (const call of takeProposing(turn, group)) {
    if (lacksLease(turn.state, group, call) || mustAskAgain(turn.state, group, call)) {
      placeAgain(turn, group, call)
      continue
    }
    const data = entryOf(turn, group, call)
    if (!mayBeInLog(turn.state, group.id, data)) {
      refuseUnknown(turn, group, call)
      continue
    }
    calls.push(call)
    items.push({ kind: 'normal', data })
    if (splitsShard(data)) splits++
  }
  if (calls.length === 0) return
  const proposed = propose(group.raft, turn.wall, items)
  if (!proposed.ok) {
    for (const call of calls) refuseProposal(turn, group, call, proposed.refusal)
    return
  }
  turn.state.counters.proposals += calls.length
  turn.touched.add(group)
  if (splits > 0) splitEntriesProposed(group, proposed.term, splits, proposed.index + calls.length - 1)
  calls.forEach((call, i) => {
    const { data } = items[i]!
    if (isAbsorb(data)) noteMerge(group, { index: proposed.index + i, term: proposed.term, data })
    if (call.request.kind === 'authFence') group.stamping.fenceIndex = proposed.index + i
    call.mayHaveEffect = true
    enterStage(call, 'replicate', turn.now)
    group.proposals.set(proposed.index + i, { term: proposed.term, call })
  })
}

/** What can be proposed now. Writes of a shard in oracle mode get their revisions first. */
function takeProposing(turn: Turn, group: Group): Call[] {
  const { proposing } = group
  group.proposing = []
  const ready: Call[] = []
  const hasTransaction = proposing.some(({ request }) => request.kind === 'transaction')
  const writes = hasTransaction ? waitingWrites(group) : NO_WAITING_WRITES
  for (const call of hasTransaction ? stampedFirst(proposing) : proposing) {
    if (isLateExpiry(group, call)) failCall(turn, call, 'leaseNotFound')
    if (call.done) stampUnused(group, call)
    else if (call.request.kind === 'transaction' && diesBehindWaiting(turn, group, call, writes)) continue
    else if (call.request.kind === 'transaction' && !mayBeProposed(group, call.request, writes))
      waitForLocks(turn, group, call)
    else if (group.revisions !== null && call.stamp === null && takesRevision(commandOf(call.request)))
      queueForRevision(turn, group, call)
    else if (call.stamp !== null && call.request.kind === 'write' && isFrozen(group.machine))
      turnAway(turn, group, call)
    else {
      ready.push(call)
      if (call.request.kind === 'leaseRevoke') group.leases?.ending.add(call.request.id)
    }
  }
  return ready
}

/**
 * The floor rises for a commit only when that is proposed, so a write of the same turn may have got a lower revision. Behind the
 * commit it would overwrite a newer value. In front of it, it meets the lock and asks again.
 */
const stampedFirst = (calls: readonly Call[]): Call[] => [
  ...calls.filter(({ stamp }) => stamp !== null),
  ...calls.filter(({ stamp }) => stamp === null),
]

/** The shard was frozen while the write waited for its revision. Its entry would be refused, and might outlast the merge. */
function turnAway(turn: Turn, group: Group, call: Call): void {
  stampUnused(group, call)
  callMoved(turn, group, call)
}

/** A lease began to end, or the shard was split or merged, while the write waited for its revision. */
function placeAgain(turn: Turn, group: Group, call: Call): void {
  stampUnused(group, call)
  turn.routing.push(call)
}

function entryOf({ state }: Turn, group: Group, call: Call): Uint8Array {
  const { request } = call
  if (request.kind === 'transaction') return prepareForLog(state, group, request.command)
  const command = commandOf(request, request.kind === 'sessionOpen' && mayLend(state))
  // A shard's last revision says nothing of the others: this one is known to be handed out.
  if (request.kind === 'compact' && request.resolved === true) return stamped(command, request.revision)
  const vouched = call.borrows === NO_LEASE ? command : withBorrowedLeases(command)
  return call.stamp === null ? vouched : stamped(vouched, call.stamp)
}

/** A member that met it in its log would have to stop. */
function refuseUnknown(turn: Turn, group: Group, call: Call): void {
  stampUnused(group, call)
  failCall(turn, call, 'notCapable')
}

function refuseProposal(turn: Turn, group: Group, call: Call, refusal: string): void {
  stampUnused(group, call)
  if (call.request.kind === 'leaseRevoke') group.leases?.ending.delete(call.request.id)
  if (refusal === 'busy') failCall(turn, call, 'tooManyRequests')
  else awaitLeader(turn, group, call)
}
