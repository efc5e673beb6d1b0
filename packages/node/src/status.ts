import { META_GROUP, type GroupStatus, type NodeStatus, type Revision } from '@kvorum/model'
import { toldVersion } from '@kvorum/placement'
import type { Raft } from '@kvorum/raft'
import { admissionProblem } from './members/identity.js'
import { highestLevelOf } from './members/levels.js'
import { groupsAwaitingVote } from './members/ownVotes.js'
import { isUnchecked } from './state/checking.js'
import { headerTerm } from './state/headers.js'
import { isLagging, lagsAfterMove } from './state/lag.js'
import {
  isAnnounced,
  isArriving,
  isLearnerMember,
  isPlacing,
  leaderNode,
  leads,
  metaLeader,
  metaOf,
} from './state/membership.js'
import type { Group, NodeState } from './state/state.js'
import { diskRoomLeft } from './store/diskRoom.js'
import { isUnfilled } from './store/repairs.js'
import { bytesHeld } from './state/shardQuota.js'

/** What this node knows now, for Status, health and metrics. Copies only; nothing here changes anything. */
export function statusOf(
  state: NodeState,
  queuedBytes: (node: bigint) => number,
): Omit<NodeStatus, 'diskBytes'> {
  const meta = state.groups.get(META_GROUP)
  const known = metaOf(state)
  const first = state.shards.shards[0]
  const shard = first === undefined ? undefined : state.groups.get(first.group)
  const groups = [...state.groups.values()].map(group => statusOfGroup(state, group))
  const leader = metaLeader(state)
  const problems = problemsOf(state)
  const revision = newestRevision(state)
  // Without a replica of the first shard: where the log of all members is.
  const told = shard ?? meta
  const term = Math.max(headerTerm(state), state.seen.term)
  return {
    header: { revision: Math.max(revision, state.seen.told), term },
    leader: leader ?? 0n,
    term,
    logTerm: told?.raft?.term ?? 0,
    committed: told?.raft?.commit ?? 0,
    applied: told?.machine.applied ?? 0,
    revision,
    learner: isPlacing(state) ? isLearnerMember(state) : meta !== undefined && isLearner(meta),
    awaitingVote: groupsAwaitingVote(state),
    logicalBytes: bytesHeld(state),
    quotaBytes: state.options.maintenance.quotaBytes,
    alarms: known?.alarms.active ?? [],
    clusterVersion: known === null ? '' : toldVersion(known),
    agreedVersion: known?.clusterVersion ?? '',
    level: state.levels.kept,
    highestLevel: highestLevelOf(state),
    ready: problems.length === 0,
    problems,
    slowness: state.slowness.cause,
    diskRoom: diskRoomLeft(state),
    metaVoters: votersOf(meta),
    groups,
    // Of the node's own connections: a broken link is to be seen, although messages go round it.
    peers: [...state.peers.values()].map(({ node, way, level }) => ({
      node,
      connected: way.direct,
      queuedBytes: queuedBytes(node),
      level,
      ...(way.through === null ? {} : { through: way.through.node }),
    })),
    counters: {
      ...state.counters,
      ...operationCounters(state),
      ...keysOf(state),
      shardOperationsPending: operationsPending(meta),
    },
  }
}

/** Of what this node has applied, in whichever shard, and of what it has heard if some shards are elsewhere. */
function newestRevision({ groups, shards, seen }: NodeState): Revision {
  let newest = shards.shards.every(({ group }) => groups.has(group)) ? 0 : seen.revision
  for (const { machine } of groups.values()) newest = Math.max(newest, machine.shard?.revision ?? 0)
  return newest
}

/** Shards that are being split or moved. */
function operationsPending(meta: Group | undefined): number {
  const known = meta?.machine.meta
  if (known == null) return 0
  return known.operations.length + known.placement.shards.filter(({ settled }) => !settled).length
}

/** Known where all shards are: what each of them says is only good as a part of the sum. */
function keysOf({ shards, groups }: NodeState): Record<string, number> {
  const machines = shards.shards.map(({ group }) => groups.get(group)?.machine)
  if (machines.some(machine => machine?.shard == null || machine.installing)) return {}
  return { mvccKeys: machines.reduce((sum, machine) => sum + machine!.shard!.keys, 0) }
}

/** What etcd has under names of its own; the edge knows which. */
function operationCounters({ operations, hub, groups }: NodeState): Record<string, number> {
  const { puts, putBytes, deletes, ranges, txns, compactedVersions } = operations
  const streams = [...hub.streams.values()]
  return {
    mvccPuts: puts,
    mvccPutBytes: putBytes,
    mvccDeletes: deletes,
    mvccRanges: ranges,
    mvccTxns: txns,
    mvccCompactedVersions: compactedVersions,
    leases: [...groups.values()].reduce((sum, { machine }) => sum + (machine.shard?.leases.size ?? 0), 0),
    watchStreams: streams.length,
    watchers: streams.reduce((sum, { watchers }) => sum + watchers.size, 0),
    slowWatchers: [
      ...hub.shards.values(),
      ...hub.merged.values(),
      ...hub.remote.hubs.values(),
      ...hub.stranded,
    ].reduce((sum, { behind }) => sum + behind.size, 0),
  }
}

/** How far applying may lag behind before a node says that it is not ready (as etcd's limit for requests). */
const APPLY_LAG_MAX = 5_000

/** Others answer for a lagging replica. If a move has brought it here, that is no different from before the move. */
function isBehind(group: Group, { commit }: Raft): boolean {
  if (isLagging(group)) return !lagsAfterMove(group)
  return commit - group.machine.applied > APPLY_LAG_MAX
}

function problemsOf(state: NodeState): string[] {
  const problems: string[] = []
  if (!state.admission.admitted) problems.push(admissionProblem(state.admission))
  if (state.draining) problems.push('stopping')
  if (diskRoomLeft(state) === 'behind') problems.push('the disk is full, and has no room for new writes')
  for (const group of state.groups.values()) {
    const { raft, machine, quarantined, id } = group
    if (quarantined !== null) problems.push(`group ${id} is quarantined: ${quarantined}`)
    else if (raft === null) problems.push(`group ${id} is loading`)
    else if (isUnfilled(group))
      problems.push(`group ${id} has no data, and no member is sending it a snapshot`)
    else if (isInTransit(state, group)) continue
    else if (raft.leader === 0) problems.push(`group ${id} has no leader`)
    else if (machine.installing) problems.push(`group ${id} is receiving a snapshot`)
    else if (isUnchecked(group)) problems.push(`group ${id} has not passed the data check yet`)
    else if (isBehind(group, raft)) problems.push(`group ${id} is behind in applying its log`)
  }
  // Announcing needs a leader, so any other problem is the more useful one to report.
  if (problems.length === 0 && !isAnnounced(state))
    problems.push('not in the member list with its name and client URLs')
  return problems
}

/**
 * A replica that a move has taken away, or is still filling. No shard counts on it, and its requests go to other members. When a
 * member is drained or lost, all the others may be filling replicas at once, and a load balancer must not skip them all.
 */
const isInTransit = (state: NodeState, group: Group): boolean =>
  group.isDropped || (group.machine.installing && isArriving(state, group))

function votersOf(group: Group | undefined): bigint[] {
  const { replicas = [], voters = [] } = group?.raft?.config ?? {}
  return replicas.filter(({ id }) => voters.includes(id)).map(({ node }) => node)
}

const isLearner = (group: Group): boolean => group.raft?.config.learners.includes(group.replica) ?? false

function statusOfGroup(state: NodeState, group: Group): GroupStatus {
  const { raft, machine } = group
  return {
    group: group.id,
    term: raft?.term ?? 0,
    leaderNode: leaderNode(group) ?? 0n,
    committed: raft?.commit ?? 0,
    applied: machine.applied,
    lastIndex: raft?.lastIndex ?? 0,
    purged: raft?.base.index ?? 0,
    revision: machine.shard?.revision ?? 0,
    compactRevision: machine.shard?.compactRevision ?? 0,
    isLeader: leads(group),
    learner: isLearner(group),
    quarantined: group.quarantined !== null,
    logDamaged: (group.recovered?.corrupt ?? null) !== null,
    inTransit: isInTransit(state, group),
    logicalBytes: machine.shard?.logicalBytes ?? 0,
  }
}
