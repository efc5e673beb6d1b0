import { META_GROUP, type GroupConfig, type GroupId, type ReplicaId } from '@kvorum/model'
import { isPlacing } from '../state/membership.js'
import type { NodeState } from '../state/state.js'
import { META_VOTERS_MAX } from './membershipPlan.js'

/**
 * The groups that have a seat for this member and cannot use its vote yet. Until there are none, it cannot stand in for another member.
 *
 * Where shards are placed, only the meta group counts. Replicas arrive at old members too, which have to stay ready meanwhile.
 */
export function groupsAwaitingVote(state: NodeState): GroupId[] {
  const hasSeat = (id: GroupId, { voters }: GroupConfig, replica: ReplicaId): boolean =>
    !isPlacing(state) || (id === META_GROUP && (voters.includes(replica) || voters.length < META_VOTERS_MAX))
  return [...state.groups.values()]
    .filter(
      ({ id, raft, replica, isDropped }) =>
        raft !== null && !isDropped && hasSeat(id, raft.config, replica) && !hasVote(raft.config, replica),
    )
    .map(({ id }) => id)
}

/** A joint configuration still needs a majority of the old voters, and the new one is no help with that. */
const hasVote = ({ voters, outgoing }: GroupConfig, replica: ReplicaId): boolean =>
  (outgoing.length > 0 ? outgoing : voters).includes(replica)
