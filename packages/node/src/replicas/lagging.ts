import { isElsewhere } from '../calls/remotes.js'
import { handOver } from '../consensus/consensus.js'
import { takeReads } from '../reads/reads.js'
import { hasState } from '../state/groupMachine.js'
import type { Lag } from '../state/lag.js'
import { leads, nodeOfReplica } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'

/**
 * After a snapshot, a replica still has to apply everything that was written during the transfer, and after a restart everything that it
 * missed. For a busy shard that takes longer than clients wait. So the replica counts as lagging, and others answer for it, until it has
 * proved that it keeps up: it has applied the index of a read round that began less than an election timeout ago.
 */
export function beginLag(turn: Turn, group: Group, cause: Lag['cause']): void {
  if (turn.state.options.limits.lagEntriesMax === Infinity) return
  group.lag = { since: turn.now, cause, handsOverAt: 0 }
  turn.routing.push(...takeReads(group))
  askForProof(turn, group)
}

/** Part of the duties. */
export function tendLag(turn: Turn, group: Group): void {
  const { lag } = group
  if (group.machine.kind === 'meta' || !hasState(group)) return
  if (lag === null) {
    if (fallsBehind(turn, group)) beginLag(turn, group, 'log')
  } else if (hasCaughtUp(turn, group, lag)) group.lag = null
  else {
    askForProof(turn, group)
    if (leads(group) && isFarBehind(turn, group, lag)) passOnLeadership(turn, group, lag)
  }
}

const fallsBehind = ({ state }: Turn, group: Group): boolean =>
  !leads(group) && unapplied(group) > state.options.limits.lagEntriesMax

function hasCaughtUp(turn: Turn, group: Group, lag: Lag): boolean {
  if (group.reads.proven.askedAt >= lag.since && !isProofOverdue(turn, group, lag)) return true
  // Without a leader there is no proof, and nobody else to ask.
  const { raft } = group
  const isAlone =
    raft !== null && !leads(group) && turn.now - raft.contactAt > turn.state.options.electionTimeoutMs
  return isAlone && unapplied(group) <= 0
}

/** Committed entries, as far as this replica knows. Reads have heard from the leader of entries that are not here yet. */
function unapplied({ raft, reads, machine }: Group): number {
  const awaited = Math.max(reads.confirmed.at(-1)?.index ?? 0, reads.at.at(-1)?.index ?? 0)
  return Math.max(raft?.commit ?? 0, awaited) - machine.applied
}

/** Only after a snapshot: otherwise all replicas may be as far behind, as when the whole cluster has restarted. */
const isFarBehind = (turn: Turn, group: Group, lag: Lag): boolean =>
  lag.cause !== 'log' && unapplied(group) > 0 && isProofOverdue(turn, group, lag)

/**
 * It would answer no write before it has worked off its log. It cannot tell how much the others have applied, so the leadership goes
 * around the voters until one keeps it.
 */
function passOnLeadership(turn: Turn, group: Group, lag: Lag): void {
  const { state, now } = turn
  // The leader of such a shard follows the meta group's, and would come straight back.
  if (state.shards.shards.length === 1 && !isElsewhere(state, group.id)) return
  const raft = group.raft!
  if (now < lag.handsOverAt || raft.transfer !== null) return
  const { voters } = raft.config
  const own = voters.indexOf(raft.id)
  for (const voter of [...voters.slice(own + 1), ...voters.slice(0, Math.max(own, 0))]) {
    const node = nodeOfReplica(group, voter)
    if (node === null || state.peers.get(node)?.connected !== true) continue
    handOver(turn, group, candidate => candidate === node)
    if (raft.transfer === null) continue
    lag.handsOverAt = now + state.options.electionTimeoutMs
    return
  }
}

const isProofOverdue = ({ state, now }: Turn, { reads }: Group, { since }: Lag): boolean =>
  now - Math.max(since, reads.proven.askedAt) > state.options.electionTimeoutMs

function askForProof(turn: Turn, group: Group): void {
  group.reads.renews = true
  turn.touched.add(group)
}
