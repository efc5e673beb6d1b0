import { META_GROUP, type GroupConfig, type GroupId, type NodeId, type ReplicaId } from '@kvorum/model'
import { isTaken, mayCountFormer, wantedSeats, type MetaState } from '@kvorum/placement'
import type { ConfigChange } from '@kvorum/raft'
import { votersOf } from '../state/groupMachine.js'
import { unevenVoter } from './voterZones.js'

/**
 * The next step from a group's configuration to the one that the meta group wants, one joint change at a time. It is
 * derived from those two alone, so it does not matter who led in between.
 *
 *     not there yet --> learner --> caught up --> voter (unless it is meant to be a learner)
 *     no longer a member --> out, when `mayGo` says so
 *     a member whose replica is wanted elsewhere --> out, in the same change that brings in its replacement
 *
 * A group's initial state is not in its log, so a new replica has no state until it gets a snapshot. It counts as caught
 * up only then. The log alone would let it vote, but a majority of such voters could lose the initial state.
 *
 * No change begins until the leader (`self`) sees a majority of the resulting voters present and caught up. Without them,
 * the group could neither leave the joint configuration nor commit anything else.
 *
 * If shards are placed, the meta group has at most META_VOTERS_MAX voters, spread over the zones like the replicas of
 * shards. The other members are learners.
 */
export function nextChange(
  config: GroupConfig,
  meta: MetaState,
  self: ReplicaId,
  isCaughtUp: (id: ReplicaId) => boolean,
  mayGo: (id: ReplicaId) => boolean = () => true,
  group: GroupId = META_GROUP,
): ConfigChange | null {
  const wanted = wantedSeats(meta, group)
  const seats = new Map(wanted.map(seat => [seat.replica, seat]))
  const members = new Set(meta.membership.seats.map(({ replica }) => replica))
  const learners = new Set(meta.nodes.filter(({ learner }) => learner).map(({ id }) => id))
  const present = [...config.voters, ...config.learners]
  const former = present.filter(id => !members.has(id) && mayGo(id))
  const gone = former.filter(id => group !== META_GROUP || !needsMap(meta, id))
  const demote = former.filter(id => !gone.includes(id) && config.voters.includes(id) && id !== self)
  const places = group === META_GROUP && meta.placement.replicas > 0 ? META_VOTERS_MAX : Infinity
  const staying = config.voters.filter(id => !gone.includes(id)).length
  const promote = config.learners
    .filter(id => {
      const seat = seats.get(id)
      return seat !== undefined && !learners.has(seat.node) && isCaughtUp(id)
    })
    .slice(0, Math.max(0, places - staying))
  const arriving = wanted.filter(
    ({ replica, node }) =>
      !learners.has(node) && !config.voters.includes(replica) && !promote.includes(replica),
  )
  const moved = present.filter(id => members.has(id) && !seats.has(id) && mayGo(id))
  const leaving = arriving.length === 0 ? [...gone, ...moved] : gone
  // A leader that is leaving removes itself last, after the changes for the others.
  const remove = leaving.length > 1 || promote.length > 0 ? leaving.filter(id => id !== self) : leaving
  const isReady = (id: ReplicaId): boolean => id === self || isCaughtUp(id)
  const voters = [...config.voters.filter(id => !remove.includes(id) && !demote.includes(id)), ...promote]
  if (remove.length + promote.length + demote.length > 0 && isMajority(voters, isReady))
    return { ...NOTHING, promote, demote, remove }
  const addLearners = wanted
    .filter(seat => !present.includes(seat.replica) && (seat.founder || isTaken(seat)))
    .map(({ replica, node }) => ({ id: replica, node }))
  if (addLearners.length > 0) return { ...NOTHING, addLearners }
  const swap = places < Infinity ? unevenVoter(config, meta, self, isCaughtUp) : null
  if (swap === null) return null
  const swapped = [...config.voters.filter(id => id !== swap.demote), swap.promote]
  return isMajority(swapped, isReady) ? { ...NOTHING, promote: [swap.promote], demote: [swap.demote] } : null
}

/**
 * With fewer than three replicas, a removed member may be the only voter of a shard. It stays a learner of the meta group until its
 * shards have let it go: otherwise it could never find out where to move them.
 */
const needsMap = (meta: MetaState, id: ReplicaId): boolean =>
  meta.placement.replicas < 3 &&
  meta.membership.removed.some(({ replica, node }) => replica === id && mayCountFormer(meta, node))

const isMajority = (voters: readonly ReplicaId[], isReady: (id: ReplicaId) => boolean): boolean =>
  voters.filter(isReady).length * 2 > voters.length

/** More voters would make the meta group's every decision slower and no safer. */
export const META_VOTERS_MAX = 5

/** The meta group's first configuration. Where shards are placed, members beyond META_VOTERS_MAX only learn from it. */
export function foundingMeta(replicas: GroupConfig['replicas'], placed: boolean): GroupConfig {
  const config = votersOf(replicas)
  if (!placed) return config
  const { voters } = config
  return { ...config, voters: voters.slice(0, META_VOTERS_MAX), learners: voters.slice(META_VOTERS_MAX) }
}

/**
 * Whether the group has the wanted replicas as voters, and no others. A dead one cannot catch up, so it need not vote yet.
 * Waiting for it would make replicas count as moving long after they have moved.
 */
export function isAsWanted(
  { outgoing, voters, learners }: GroupConfig,
  meta: MetaState,
  group: GroupId,
  isDead: (node: NodeId) => boolean = () => false,
): boolean {
  const wanted = wantedSeats(meta, group)
  const isWanted = (id: ReplicaId): boolean => wanted.some(({ replica }) => replica === id)
  return (
    outgoing.length === 0 &&
    [...voters, ...learners].every(isWanted) &&
    wanted.every(({ replica, node }) => voters.includes(replica) || isDead(node))
  )
}

const NOTHING: ConfigChange = { addVoters: [], addLearners: [], promote: [], demote: [], remove: [] }
