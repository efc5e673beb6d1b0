import type { JoinAnswer, JoinRequest, Level, NodeId, ReplicaId } from '@kvorum/model'
import { isTaken, NO_INCARNATION, seatOf, type MetaState } from '@kvorum/placement'
import { metaOf } from '../state/membership.js'
import type { NodeState } from '../state/state.js'

/**
 * Tells a node without an id who it is: the member that was added with its peer URLs. It is refused if another directory
 * has taken that seat. The old directory may have voted and acknowledged entries, and the new one knows nothing of that.
 */
export function joinAnswer(state: NodeState, request: JoinRequest): JoinAnswer {
  const { peerUrls, incarnation, adds } = request
  const meta = metaOf(state)
  if (meta === null) return { kind: 'later' }
  const leaving = leavingMember(state, request)
  if (leaving !== undefined) return welcome(state, meta, leaving, request)
  const record = meta.nodes.find(node => node.peerUrls.some(url => peerUrls.includes(url)))
  const seat = record === undefined ? undefined : seatOf(meta, record.id)
  if (record === undefined && mayBeLeaving(state, meta, request)) return { kind: 'later' }
  if (record === undefined || seat === undefined) return { kind: 'refused', reason: NOT_ADDED }
  // A founder that starts late, and can begin as one.
  if (adds === true && seat.founder && !isTaken(seat)) return { kind: 'later' }
  if (seat.founder || (isTaken(seat) && seat.incarnation !== incarnation))
    return { kind: 'refused', reason: TAKEN }
  return welcome(state, meta, seat, request)
}

interface Seated {
  readonly node: NodeId
  readonly replica: ReplicaId
}

/** A removed member that is still a peer, known by its directory. A group may need its vote to let it go. */
const leavingMember = (state: NodeState, { incarnation }: JoinRequest): Seated | undefined =>
  metaOf(state)?.membership.removed.find(
    ({ node, replica }) => replica !== 0 && state.peers.get(node)?.record?.incarnation === incarnation,
  )

/** A removed member that a group may still need, and whose directory this node has never seen. Another member can tell. */
function mayBeLeaving(state: NodeState, meta: MetaState, { peerUrls, incarnation }: JoinRequest): boolean {
  if (incarnation === NO_INCARNATION) return false
  return meta.membership.removed.some(
    former =>
      former.peerUrls.some(url => peerUrls.includes(url)) &&
      (state.peers.get(former.node)?.record ?? null) === null &&
      !state.rosterDuty.turnedAway.includes(former.node),
  )
}

function welcome(state: NodeState, meta: MetaState, seat: Seated, { level }: JoinRequest): JoinAnswer {
  if (level < meta.level) return { kind: 'refused', reason: tooOld(meta.level, level) }
  return {
    kind: 'member',
    cluster: state.options.cluster,
    node: seat.node,
    replica: seat.replica,
    members: meta.nodes.map(({ id, peerUrls: urls }) => ({ node: id, peerUrls: urls })),
    shards: meta.shards.shards.map(({ group, range, epoch }) => ({ group, range, epoch })),
    level: meta.level,
  }
}

/**
 * Whether this node can answer without asking a majority. It can if the seat is already bound to the asking directory,
 * because that never changes. This lets a member come back when the majority depends on it.
 */
export function isSettled(state: NodeState, request: JoinRequest): boolean {
  if (leavingMember(state, request) !== undefined) return true
  const { peerUrls, incarnation } = request
  const meta = metaOf(state)
  const record = meta?.nodes.find(node => node.peerUrls.some(url => peerUrls.includes(url)))
  const seat = meta === null || record === undefined ? undefined : seatOf(meta, record.id)
  return seat !== undefined && isTaken(seat) && seat.incarnation === incarnation
}

/** Whether nobody has added the node that asks. */
export const isUnknown = (state: NodeState, { peerUrls }: JoinRequest): boolean =>
  metaOf(state)?.nodes.some(node => node.peerUrls.some(url => peerUrls.includes(url))) === false

/**
 * Whether the node that asks could join, but has no free seat. It is added only if this member has --auto-join too. That
 * keeps unexpected members out of clusters that are managed by hand. It is not a security measure: anyone who can use the
 * peer port could pose as a member.
 */
export function needsSeat(state: NodeState, request: JoinRequest): boolean {
  const meta = metaOf(state)
  return meta !== null && request.level >= meta.level && joinAnswer(state, request).kind === 'refused'
}

const tooOld = (used: Level, known: Level): string =>
  `This release is too old for the cluster (level ${used}; this release supports up to ${known}). ` +
  'Start this member with the release that the other members run.'

const NOT_ADDED =
  'No member of the cluster has these peer URLs. Add the member first: `kvorum member add NAME --peer-urls=URLS`.'
const TAKEN =
  'The cluster already has a member with these peer URLs, but this data directory is empty. ' +
  'Start the member with the directory of its last run, or replace it: `kvorum member replace NAME`.'
