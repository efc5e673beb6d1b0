import type { ClientRequest, Index, Millis, Revision } from '@kvorum/model'
import { hasState } from '../state/groupMachine.js'
import { toldOfOnlyShard } from '../state/headers.js'
import { lagsAfterMove } from '../state/lag.js'
import { inOracleMode } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'

/**
 * A follower passes on the leader's response to a write at once, and may apply the write a little later. etcd responds only after
 * applying it, so its clients expect to find it there. Whatever is served from local state therefore waits for the replica, but for
 * no longer than an election timeout: these requests must keep working without a majority, or with a stalled disk.
 */
export interface OwnWrites {
  /** Oldest first. */
  waiting: Waiter[]
  /** What the replica did not reach in time. Nothing waits for it again until it is there. */
  missed: Position
}

/** Of the first shard. */
interface Position {
  readonly revision: Revision
  readonly index: Index
}

interface Waiter {
  readonly position: Position
  readonly until: Millis
  readonly resume: (turn: Turn) => void
}

export const createOwnWrites = (): OwnWrites => ({ waiting: [], missed: { revision: 0, index: 0 } })

/** What the replica has to reach before a client's request is served. Null: the request does not depend on that. */
export function positionFor(state: NodeState, request: ClientRequest): Position | null {
  if (request.kind === 'leaseList') return acknowledged(state)
  if (request.kind === 'hashKv') return keysAt(state, request.revision)
  if (request.kind !== 'read' || !request.serializable || request.isProbe === true) return null
  return keysAt(state, request.op.kind === 'range' ? request.op.revision : 0)
}

const keysAt = (state: NodeState, revision: Revision): Position => ({
  revision: Math.min(toldOfOnlyShard(state), revision > 0 ? revision : Infinity),
  index: 0,
})

/**
 * Of keys and leases. Leases take no revision, so the commit index stands in for it. That arrives together with the leader's response,
 * unless this replica's log lacks the entry.
 */
export function acknowledged(state: NodeState): Position {
  const raft = firstReplica(state)?.raft
  return { revision: toldOfOnlyShard(state), index: raft?.role === 'follower' ? raft.commit : 0 }
}

/** Calls `resume` at once if there is nothing to wait for. */
export function afterOwnWrites(turn: Turn, position: Position, resume: Waiter['resume']): void {
  const { state, now } = turn
  if (mustWait(state, position))
    state.ownWrites.waiting.push({ position, until: now + state.options.electionTimeoutMs, resume })
  else resume(turn)
}

/** Called once a turn, after entries have been applied. */
export function driveOwnWrites(turn: Turn): void {
  const { state, now } = turn
  const { waiting } = state.ownWrites
  const oldest = waiting[0]
  if (oldest === undefined) return
  if (now >= oldest.until) state.ownWrites.missed = oldest.position
  const unready = waiting.findIndex(({ position }) => mustWait(state, position))
  for (const { resume } of waiting.splice(0, unready < 0 ? waiting.length : unready)) resume(turn)
}

const mustWait = (state: NodeState, position: Position): boolean =>
  lacks(state, position) && !lacks(state, state.ownWrites.missed)

/** After the first split, a revision may belong to another shard. */
function lacks(state: NodeState, { revision, index }: Position): boolean {
  const machine = firstReplica(state)?.machine
  if (machine === undefined) return false
  return machine.applied < index || (machine.shard!.revision < revision && !inOracleMode(state))
}

/** Null: requests are served elsewhere, or refused. */
function firstReplica({ groups, shards }: NodeState): Group | null {
  const first = shards.shards[0]
  const group = first === undefined ? undefined : groups.get(first.group)
  return group !== undefined && hasState(group) && !group.isDropped && !lagsAfterMove(group) ? group : null
}
