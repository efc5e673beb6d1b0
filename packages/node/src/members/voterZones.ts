import type { GroupConfig, ReplicaId } from '@kvorum/model'
import { crowdIn, zoneKey, zoneOf, type MetaState } from '@kvorum/placement'

/**
 * Where not all members vote in the meta group: a voter of a full zone, and who is to vote in its place from a zone with at
 * least two voters fewer. Else the loss of one zone might stop the whole cluster. Null: nobody. The leader (`self`) stays.
 */
export function unevenVoter(
  { voters, learners }: GroupConfig,
  meta: MetaState,
  self: ReplicaId,
  isCaughtUp: (id: ReplicaId) => boolean,
): { readonly demote: ReplicaId; readonly promote: ReplicaId } | null {
  if (meta.zones.length === 0) return null
  const mayVote = new Set(meta.nodes.flatMap(({ id, learner }) => (learner ? [] : [id])))
  const seats = meta.membership.seats.filter(({ node }) => mayVote.has(node))
  const zones = new Map(seats.map(({ replica, node }) => [replica, zoneKey(zoneOf(meta, node))]))
  const crowdOf = (id: ReplicaId, leaving: ReplicaId): number => {
    const others = voters.flatMap(voter => (voter === leaving ? [] : (zones.get(voter) ?? [])))
    return crowdIn(zones.get(id) ?? '', others)
  }
  const able = learners.filter(id => zones.has(id) && isCaughtUp(id))
  for (const demote of voters) {
    const crowd = crowdOf(demote, demote)
    const promote = demote === self ? undefined : able.find(id => crowdOf(id, demote) < crowd)
    if (promote !== undefined) return { demote, promote }
  }
  return null
}
