import { LIMITS, type Millis, type NodeId } from '@kvorum/model'
import { leads } from '../state/membership.js'
import { fatal, note, type Group, type Turn } from '../state/state.js'
import { beginComparison, isAnswered, verdictOf } from './comparison.js'
import type { HashVerdict } from './hashVerdict.js'
import { driveLaterChecks } from './laterChecks.js'

/** A check at the start that could not be decided is tried again after this long. */
const START_AGAIN_MS = 1_000
/** Checks at the start leave the other hashes for members that start at the same time, and ask this one. */
const START_HASHES_MAX = LIMITS.hashesMax / 2
/** Another member that a leader has not heard for this long will not be compared with it: starting takes less. */
const SILENT_MS = 10_000

/**
 * Checks that a shard's data is the same on all its members, where the operator wants them (decision 0012):
 *
 *     at the start        before a client gets anything from this member: it waits until most members have what it
 *                         has, and ends when its data differs
 *     from time to time,  by the shard's leader: who differs gets the alarm CORRUPT, and then the whole cluster
 *     after a compaction  answers nothing, as in etcd (laterChecks.ts)
 *
 * A member that gives no hash passes no check and gets no alarm.
 */
export function driveChecks(turn: Turn): void {
  const { atStart, everyMs, afterCompactionMs } = turn.state.options.maintenance.corruptCheck
  const checksLater = everyMs > 0 || afterCompactionMs > 0
  if (!atStart && !checksLater) return
  const due: Group[] = []
  const trusted: Group[] = []
  for (const group of turn.state.groups.values()) {
    if (group.range === null || group.quarantined !== null) continue
    const { checking } = group
    if (!checking.trusted) checkAtStart(turn, group)
    else if (checksLater || checking.comparison !== null) trusted.push(group)
    if (!checking.trusted && checking.comparison === null && turn.now >= checking.startAt) due.push(group)
  }
  beginStartChecks(turn, due)
  driveLaterChecks(turn, trusted)
}

/** The shard that has waited longest goes first, so that checks which cannot be decided do not keep the others waiting. */
function beginStartChecks(turn: Turn, due: readonly Group[]): void {
  for (const group of due.toSorted((a, b) => a.checking.startAt - b.checking.startAt)) {
    if (turn.state.hashes >= START_HASHES_MAX) return
    if (!canReachMost(turn, group)) continue
    const { checking } = group
    checking.startAt = turn.now + START_AGAIN_MS
    checking.comparison = beginComparison(turn, group, 0, checking.patienceMs)
  }
}

function checkAtStart(turn: Turn, group: Group): void {
  const { checking } = group
  if (!leads(group)) checking.leadsSince = 0
  else if (checking.leadsSince === 0) checking.leadsSince = turn.now
  if (leads(group)) noteSilence(turn, group)
  const { comparison } = checking
  if (comparison === null) return
  const verdict = verdictOf(turn, group, comparison)
  if (verdict !== null && (isDecided(turn, group, verdict) || isOnlySource(turn, group, verdict))) {
    checking.comparison = null
  } else if (comparison.failed || isAnswered(comparison)) {
    checking.comparison = null
    if (verdict !== null && turn.now >= comparison.until) waitLonger(turn, group, verdict)
  }
}

/** An unchecked leader hands over long before SILENT_MS, and two of them take turns. So silence is counted across terms. */
function noteSilence(turn: Turn, { raft, checking: { silentSince, leadsSince } }: Group): void {
  for (const { id, heardAt } of raft!.progress.values()) {
    if (isQuiet(turn, heardAt)) silentSince.set(id, silentSince.get(id) ?? heardAt)
    else if (heardAt > leadsSince) silentSince.delete(id)
  }
}

/** At the start of a term every replica counts as heard, so each has an election timeout to answer. */
const isQuiet = ({ now, state }: Turn, heardAt: Millis): boolean =>
  now - heardAt >= state.options.electionTimeoutMs

/**
 * Whether nobody can say anything about this leader's data: whoever gave no hash waits for a snapshot, which only a
 * checked leader sends, or has been silent for long. As no check would ever come to more, the data is taken for right.
 */
function isOnlySource(turn: Turn, group: Group, { differing, unknown }: HashVerdict): boolean {
  const { raft } = group
  if (raft?.role !== 'leader' || differing.length > 0) return false
  const mayStillTell = raft.config.replicas.some(({ id, node }) => {
    const progress = unknown.includes(node) ? raft.progress.get(id) : undefined
    if (progress === undefined || progress.wantsSnapshot || isGivenUp(turn, node)) return false
    const since = group.checking.silentSince.get(id) ?? turn.now
    return !isQuiet(turn, progress.heardAt) || turn.now - since < SILENT_MS
  })
  if (mayStillTell) return false
  giveUpOnSilent(turn, group)
  trust(turn, group)
  note(
    turn,
    'warn',
    'Data check: no other member has data to compare with. Trusting the data of this member',
    {
      group: group.id,
      members: unknown.map(node => node.toString(16)).join(' '),
    },
  )
  return true
}

/** A member that missed splits gets its shards one after the other. The wait for a lost member must not begin anew with each. */
function giveUpOnSilent({ state, now }: Turn, { raft, checking }: Group): void {
  for (const { id, node } of raft!.config.replicas) {
    const peer = state.peers.get(node)
    const since = checking.silentSince.get(id) ?? now
    if (peer !== undefined && now - Math.max(since, peer.heardAt) >= SILENT_MS) peer.givenUpAt = now
  }
}

/** Until it is heard again. */
function isGivenUp({ state }: Turn, node: NodeId): boolean {
  const peer = state.peers.get(node)
  return peer !== undefined && peer.givenUpAt > peer.heardAt
}

/** Who does not answer is left out, and asked again. It may have much to read: then it gets the time for that. */
function waitLonger(turn: Turn, group: Group, { unknown }: HashVerdict): void {
  const { checking } = group
  note(turn, 'warn', 'Data check: some members did not answer in time; retrying', {
    group: group.id,
    members: unknown.map(node => node.toString(16)).join(' '),
    ms: checking.patienceMs,
  })
  checking.patienceMs = Math.min(LIMITS.hashMsMax, checking.patienceMs * 2)
}

/** Hashing is worth it only when there are enough members to compare with. */
function canReachMost({ state }: Turn, { raft }: Group): boolean {
  const nodes = (raft?.config.replicas ?? []).filter(({ id }) => raft!.config.voters.includes(id))
  const reached = nodes.filter(
    ({ node }) => node === state.options.self || state.peers.get(node)?.trusted === true,
  )
  return reached.length * 2 > nodes.length
}

function isDecided(turn: Turn, group: Group, verdict: HashVerdict): boolean {
  const { self } = turn.state.options
  const { differing, confirmed, unknown } = verdict
  const isOdd = differing.includes(self)
  // All have been heard and no data is that of most: nobody can say whose is right.
  if (isOdd || (unknown.length === 0 && !confirmed)) {
    fatal(
      turn,
      `The data of this member differs from that of the other members (group ${group.id}), so it stops. ` +
        'Keep the data directory for inspection, and replace the member: `kvorum member replace`.',
    )
    return true
  }
  if (!confirmed) return false
  trust(turn, group)
  for (const node of differing)
    note(turn, 'error', 'Data check: another member has different data', {
      group: group.id,
      member: node.toString(16),
    })
  note(turn, 'info', 'Data check passed: this member matches the majority', { group: group.id })
  return true
}

function trust(turn: Turn, group: Group): void {
  group.checking.trusted = true
  group.checking.leadsSince = 0
  // Leases may have run out meanwhile.
  turn.touched.add(group)
}
