import type { Millis } from '@kvorum/model'
import { leads } from './membership.js'
import type { Group, Turn } from './state.js'

/**
 * After a snapshot, a replica still has to apply everything that was written during the transfer. For a large, busy shard that takes
 * longer than clients wait. So the replica counts as lagging, and others answer for it, until it has proved that it keeps up: it has
 * applied the index of a read round that began less than an election timeout ago.
 */
export interface Lag {
  readonly installedAt: Millis
  /** A move has brought the replica here, so its member was serving well without it. */
  readonly isArriving: boolean
}

export function beginLag(turn: Turn, group: Group, isArriving: boolean): void {
  group.lag = { installedAt: turn.now, isArriving }
  askForProof(turn, group)
}

/** Part of the duties. */
export function tendLag(turn: Turn, group: Group): void {
  const { lag, reads, machine } = group
  if (lag === null || machine.installing) return
  if (reads.proven.askedAt >= lag.installedAt && !isProofOverdue(turn, group, lag)) group.lag = null
  else askForProof(turn, group)
}

/** Whether reads and watches are better served by the shard's leader. */
export const isLagging = (group: Group): boolean => group.lag !== null && !leads(group)

/** As the leader it would answer no write before it has worked off its log. */
export function isFarBehind(turn: Turn, group: Group): boolean {
  const { lag, raft, machine } = group
  if (lag === null || raft === null || machine.installing) return false
  return machine.applied < raft.commit && isProofOverdue(turn, group, lag)
}

const isProofOverdue = ({ state, now }: Turn, { reads }: Group, { installedAt }: Lag): boolean =>
  now - Math.max(installedAt, reads.proven.askedAt) > state.options.electionTimeoutMs

function askForProof(turn: Turn, group: Group): void {
  group.reads.renews = true
  turn.touched.add(group)
}
