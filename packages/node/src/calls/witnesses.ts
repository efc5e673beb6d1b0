import type { GroupId, Level, NodeId, Witness } from '@kvorum/model'
import { provesLeadership, witnessOf } from '@kvorum/raft'
import { levelOf, nodeOfReplica } from '../state/membership.js'
import type { Group, NodeState } from '../state/state.js'
import type { Call } from './calls.js'

/**
 * The oracle and a shard's promises need proof that the leader has not been replaced. A follower that asks can give that proof
 * itself, by naming its term. Where the two are a majority, this saves a round of heartbeats.
 */
const WITNESSES_FROM_LEVEL: Level = 12

/** Must be taken when the request is sent: an older one says nothing about what happened since. */
export function witnessFor(state: NodeState, { request }: Call, id: GroupId, to: NodeId): Witness | null {
  if (request.kind !== 'oracle' && request.kind !== 'resolve') return null
  if (Math.min(levelOf(state), state.peers.get(to)?.level ?? 0) < WITNESSES_FROM_LEVEL) return null
  const raft = state.groups.get(id)?.raft ?? null
  return raft === null ? null : witnessOf(raft)
}

/** `group` must be the one that the peer asked: a witness does not name its group, and ids and terms repeat across groups. */
export function isWitnessed(group: Group, { origin }: Call): boolean {
  if (origin.kind !== 'peer' || origin.witness === null || group.raft === null) return false
  const { witness, node } = origin
  return nodeOfReplica(group, witness.replica) === node && provesLeadership(group.raft, witness)
}
