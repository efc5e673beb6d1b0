import { takeReads } from '../reads/reads.js'
import { hasState } from '../state/groupMachine.js'
import type { Lag } from '../state/lag.js'
import { leads } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'

/**
 * After a snapshot, a replica still has to apply everything that was written during the transfer, and after a restart everything that it
 * missed. For a busy shard that takes longer than clients wait. So the replica counts as lagging, and others answer for it, until it has
 * proved that it keeps up: it has applied the index of a read round that began less than an election timeout ago.
 */
export function beginLag(turn: Turn, group: Group, cause: Lag['cause']): void {
  group.lag = { since: turn.now, cause }
  turn.routing.push(...takeReads(group))
  askForProof(turn, group)
}

/** Part of the duties. */
export function tendLag(turn: Turn, group: Group): void {
  const { lag, reads } = group
  if (group.machine.kind === 'meta' || !hasState(group)) return
  if (lag === null) {
    if (!leads(group) && unapplied(group) > turn.state.options.limits.lagEntriesMax)
      beginLag(turn, group, 'log')
  } else if (reads.proven.askedAt >= lag.since && !isProofOverdue(turn, group, lag)) group.lag = null
  else askForProof(turn, group)
}

/** Committed entries, as far as this replica knows. Reads have heard from the leader of entries that are not here yet. */
function unapplied({ raft, reads, machine }: Group): number {
  const awaited = Math.max(reads.confirmed.at(-1)?.index ?? 0, reads.at.at(-1)?.index ?? 0)
  return Math.max(raft?.commit ?? 0, awaited) - machine.applied
}

/**
 * As the leader it would answer no write before it has worked off its log. This counts only after a snapshot: otherwise all replicas may
 * be as far behind, as when the whole cluster has restarted.
 */
export function isFarBehind(turn: Turn, group: Group): boolean {
  const { lag } = group
  if (lag === null || lag.cause === 'log' || !hasState(group)) return false
  return unapplied(group) > 0 && isProofOverdue(turn, group, lag)
}

const isProofOverdue = ({ state, now }: Turn, { reads }: Group, { since }: Lag): boolean =>
  now - Math.max(since, reads.proven.askedAt) > state.options.electionTimeoutMs

function askForProof(turn: Turn, group: Group): void {
  group.reads.renews = true
  turn.touched.add(group)
}
