import { LIMITS, META_GROUP, TRUSTED, type Millis, type Revision, type Term } from '@kvorum/model'
import { openCall } from '../calls/calls.js'
import { proposeOwn } from '../calls/ownCommands.js'
import { standAtCurrent } from '../reads/standing.js'
import { staysOnlyShard } from '../revisions/denseSwitch.js'
import { isUnchecked } from '../state/checking.js'
import { oracleTerm } from '../state/headers.js'
import type { AutoCompaction } from '../state/maintenance.js'
import { inOracleMode, leads, metaOf } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import { createRevisionGaps, noteMoment, revisionKeeping, type RevisionGaps } from './revisionGaps.js'

/**
 * Compaction without anybody asking, at the times and to the revisions that etcd has:
 *
 *     periodic  every tenth of the retention (of an hour at most) the newest revision is noted; once a whole
 *               retention has passed, and from then on every retention (every hour at most), everything before
 *               the revision of one retention ago goes
 *     revision  every five minutes all but the newest revisions go
 *
 * All members keep the notes, the shard's leader compacts: whoever leads next knows what was when. The notes are in
 * memory; a member that starts begins to count anew.
 */
export interface CompactionDuty {
  /** The newest revision is noted again at this time; 0: the first time is yet to come. */
  lookAt: Millis
  /** When there is something to compact again. */
  compactAt: Millis
  /** Oldest first; the first one is the newest that is old enough, if any is. */
  notes: { readonly at: Millis; readonly revision: Revision }[]
  readonly gaps: RevisionGaps
  /** What should be compacted by now. Asked for again until it is. */
  target: Revision
  /** Where some shards are on other members: how far all of them were when last asked, and when they may be asked again. */
  resolved: Revision
  askAt: Millis
}

export const createCompactionDuty = (): CompactionDuty => ({
  lookAt: 0,
  compactAt: 0,
  notes: [],
  gaps: createRevisionGaps(),
  target: 0,
  resolved: 0,
  askAt: 0,
})

const HOUR_MS = 3_600_000
const REVISIONS_EVERY_MS = 300_000
const NOTES_PER_PERIOD = 10

type Policy = Exclude<AutoCompaction, { kind: 'off' }>

const periodOf = (policy: Policy): Millis =>
  policy.kind === 'revision' ? REVISIONS_EVERY_MS : Math.min(policy.retentionMs, HOUR_MS)

function stepOf(policy: Policy): Millis {
  if (policy.kind === 'revision') return REVISIONS_EVERY_MS
  return Math.max(periodOf(policy) / NOTES_PER_PERIOD, policy.retentionMs / LIMITS.compactionNotesMax)
}

/** Moves the target to what should be gone at `now`. To be called whenever `lookAt` has come. `term` is the oracle's. */
export function moveTarget(
  duty: CompactionDuty,
  policy: Policy,
  now: Millis,
  revision: Revision,
  term: Term = 0,
): void {
  const isFirst = duty.lookAt === 0
  duty.lookAt = now + stepOf(policy)
  if (policy.kind === 'revision') {
    noteMoment(duty.gaps, { revision, term })
    if (!isFirst) duty.target = Math.max(duty.target, revisionKeeping(duty.gaps, policy.keep))
    return
  }
  const { notes } = duty
  if (isFirst) duty.compactAt = now + policy.retentionMs
  notes.push({ at: now, revision })
  const old = now - policy.retentionMs
  while (notes.length > 1 && notes[1]!.at <= old) notes.shift()
  if (now < duty.compactAt || notes[0]!.at > old) return
  duty.target = Math.max(duty.target, notes[0]!.revision)
  duty.compactAt = now + periodOf(policy)
}

/** Part of the duties. */
export function driveAutoCompaction(turn: Turn): void {
  const { state, now } = turn
  const { autoCompaction } = state.options.maintenance
  const { compactions } = state
  if (autoCompaction.kind === 'off' || now < compactions.lookAt) return
  // One revision counts for the whole cluster, and all of it is in the first shard while there is only one.
  const group = state.groups.get(state.shards.shards[0]!.group)
  const shard = group?.machine.shard ?? null
  if (group !== undefined && !isUsable(group)) return
  if (inOracleMode(state)) {
    moveTarget(compactions, autoCompaction, now, newestRevision(state), oracleTerm(state))
    compactAll(turn, compactions.target)
    askOtherShards(turn)
    return
  }
  if (group === undefined || shard === null) return
  moveTarget(compactions, autoCompaction, now, shard.revision)
  const { target } = compactions
  // Somebody else may have compacted further; and a corrupt cluster keeps what it has.
  if (target <= shard.compactRevision || shard.guard.corrupt || !leads(group)) return
  if (group.own.compact?.done === false || !staysOnlyShard(state, group)) return
  group.own.compact = proposeOwn(turn, group, group.own.compact, { kind: 'compact', revision: target })
  note(turn, 'info', 'Compacting old revisions (--auto-compaction-retention)', { revision: target })
}

const isUsable = (group: Group): boolean =>
  group.machine.shard !== null &&
  !group.machine.installing &&
  group.quarantined === null &&
  !isUnchecked(group)

/** No shard has them all; what none has is newer than what is compacted. */
function newestRevision(state: NodeState): Revision {
  const shards = [...state.groups.values()].map(({ machine }) => machine.shard?.revision ?? 0)
  return Math.max(state.compactions.resolved, ...shards)
}

/** The shards on this member may be idle while others are written. The answer counts from the next look on. */
function askOtherShards(turn: Turn): void {
  const { compactions, groups, shards, options } = turn.state
  const meta = groups.get(META_GROUP)
  if (meta === undefined || !leads(meta) || turn.now < compactions.askAt) return
  if (shards.shards.every(({ group }) => groups.has(group))) return
  compactions.askAt = turn.now + options.electionTimeoutMs * 2
  standAtCurrent(turn, compactions.askAt, (_, at) => {
    compactions.resolved = Math.max(compactions.resolved, at?.revision ?? 0)
  })
}

/** Of several shards: the meta group's leader asks for it, as a client would. */
function compactAll(turn: Turn, target: Revision): void {
  const { state } = turn
  const meta = state.groups.get(META_GROUP)
  const known = metaOf(state)
  if (meta === undefined || known === null || !leads(meta) || target <= known.compacted) return
  if (meta.own.compact?.done === false) return
  const request = { kind: 'compact', revision: target, physical: false, authority: TRUSTED } as const
  const due = turn.now + state.options.electionTimeoutMs * 2
  meta.own.compact = openCall(turn, { kind: 'own', done: () => undefined }, request, due)
  if (meta.own.compact !== null) turn.routing.push(meta.own.compact)
  note(turn, 'info', 'Compacting old revisions (--auto-compaction-retention)', { revision: target })
}
