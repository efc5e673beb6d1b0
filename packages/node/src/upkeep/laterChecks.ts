import { LIMITS, type Millis, type NodeId, type Revision } from '@kvorum/model'
import { leads } from '../state/membership.js'
import { note, type Group, type Turn } from '../state/state.js'
import { changeOwnAlarm } from './alarms.js'
import { askBusyMembers, beginComparison, isAnswered, verdictOf } from './comparison.js'
import type { HashVerdict } from './hashVerdict.js'

/** A later check that left somebody out is repeated once after this long, for those who were a moment late. */
const REPEAT_MS = 5_000
/** So often members that differ are compared again, while those who could tell which one is right give no hash. */
const TIES_MAX = 3
/** How long a member that has accepted the request for its hash may delay the check of the next shard. */
const HOLD_UP_MS = 5_000

interface DueCheck {
  readonly group: Group
  readonly since: Millis
  /** That of a compaction; 0: it is the periodic check. */
  readonly revision: Revision
}

/**
 * The periodic checks, and those after a compaction. They fall due in all shards at once, and a member computes only a few
 * hashes at a time. So a leader checks its shards one by one, starting with the one that has waited longest.
 */
export function driveLaterChecks(turn: Turn, groups: readonly Group[]): void {
  let next: DueCheck | null = null
  for (const group of groups) {
    followCheck(turn, group)
    planChecks(turn, group)
    next = older(next, dueCheckOf(turn, group))
  }
  if (next !== null && !groups.some(group => holdsUpOthers(turn, group))) begin(turn, next)
}

/** Skips the checks that this member has no reason to make. The others stay due until they begin. */
function planChecks({ now, state }: Turn, group: Group): void {
  const { checking, machine } = group
  const { everyMs, afterCompactionMs } = state.options.maintenance.corruptCheck
  const skips = (at: Millis, isWanted: boolean): boolean => at === 0 || (now >= at && !isWanted)
  const hasCompacted = (machine.shard?.compactRevision ?? 0) > checking.comparedCompact
  if (everyMs > 0 && skips(checking.everyAt, leads(group))) checking.everyAt = now + everyMs
  if (afterCompactionMs > 0 && skips(checking.compactedAt, leads(group) && hasCompacted))
    checking.compactedAt = now + afterCompactionMs
}

function dueCheckOf({ now }: Turn, group: Group): DueCheck | null {
  const { comparison, everyAt, compactedAt } = group.checking
  const { shard, installing } = group.machine
  if (comparison !== null || shard === null || installing) return null
  const due = (since: Millis, revision: Revision): DueCheck | null =>
    since > 0 && since <= now ? { group, since, revision } : null
  return older(due(everyAt, 0), due(compactedAt, shard.compactRevision))
}

const older = (a: DueCheck | null, b: DueCheck | null): DueCheck | null =>
  a === null || (b !== null && b.since < a.since) ? b : a

function holdsUpOthers({ now }: Turn, { checking: { comparison } }: Group): boolean {
  if (comparison === null) return false
  const { own, foundBusy, until, patienceMs } = comparison
  return own === null || foundBusy || now < until - patienceMs + HOLD_UP_MS
}

function begin(turn: Turn, { group, revision }: DueCheck): void {
  const { checking } = group
  const { everyMs, afterCompactionMs } = turn.state.options.maintenance.corruptCheck
  checking.comparison = beginComparison(turn, group, revision, LIMITS.hashMsMax)
  if (checking.comparison === null) return
  checking.comparing = revision
  if (revision === 0) checking.everyAt = turn.now + everyMs
  else checking.compactedAt = turn.now + afterCompactionMs
}

function followCheck(turn: Turn, group: Group): void {
  const { checking } = group
  const { comparison } = checking
  if (comparison === null) return
  if (comparison.failed) {
    checking.comparison = null
    note(turn, 'warn', 'Data check skipped: this member could not hash its own data', { group: group.id })
    return
  }
  askBusyMembers(turn, group, comparison)
  const verdict = verdictOf(turn, group, comparison)
  if (verdict === null || !isAnswered(comparison)) return
  checking.comparison = null
  const isTied = isTie(turn, verdict)
  checking.ties = isTied ? checking.ties + 1 : 0
  if (isTied) tellOfTie(turn, group, verdict)
  if (isTied && checking.ties <= TIES_MAX) {
    if (checking.comparing === 0) checking.everyAt = Math.min(checking.everyAt, turn.now + REPEAT_MS)
    else checking.compactedAt = Math.min(checking.compactedAt, turn.now + REPEAT_MS)
    return
  }
  for (const member of verdict.differing) raiseAlarm(turn, group, member, comparison.own!.revision)
  leftOut(turn, group, verdict)
}

/** This member may be the damaged one. An operator who replaced the other would copy the damage. */
const isTie = ({ state }: Turn, { differing, confirmed, unknown }: HashVerdict): boolean =>
  differing.length > 0 && unknown.length > 0 && !confirmed && !differing.includes(state.options.self)

function tellOfTie(turn: Turn, group: Group, { differing, unknown }: HashVerdict): void {
  note(
    turn,
    'error',
    'Data check: members have different data, and too few answered to tell which is right',
    {
      group: group.id,
      members: [turn.state.options.self, ...differing].map(node => node.toString(16)).join(' '),
      silent: unknown.map(node => node.toString(16)).join(' '),
    },
  )
}

function raiseAlarm(turn: Turn, group: Group, member: NodeId, revision: Revision): void {
  note(turn, 'error', 'Data check failed: a member has different data from the others', {
    group: group.id,
    member: member.toString(16),
    revision,
  })
  changeOwnAlarm(turn, 'raise', { member, alarm: 'corrupt' })
}

function leftOut(turn: Turn, group: Group, { unknown }: HashVerdict): void {
  const { checking } = group
  if (unknown.length === 0) {
    checking.repeated = 0
    checking.comparedCompact = Math.max(checking.comparedCompact, checking.comparing)
    return
  }
  if (checking.repeated === 0 && checking.comparing === 0 && checking.everyAt > turn.now + REPEAT_MS) {
    checking.repeated = 1
    checking.everyAt = turn.now + REPEAT_MS
    return
  }
  checking.repeated = 0
  note(turn, 'warn', 'Data check incomplete: some members could not be compared', {
    group: group.id,
    members: unknown.map(node => node.toString(16)).join(' '),
  })
}
