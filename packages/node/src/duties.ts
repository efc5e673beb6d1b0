import { LIMITS, META_GROUP, type Index, type Millis, type NodeId } from '@kvorum/model'
import { clusterVersionOf, compareVersions, downgradeOf, minorOf, withDowngrade } from '@kvorum/placement'
import { detachOldEntries } from '@kvorum/raft'
import { proposeMeta } from './calls/metaProposals.js'
import { isElsewhere, retryElsewhere } from './calls/remotes.js'
import { isCrowded } from './consensus/beatOutbox.js'
import { handOver, makeWay } from './consensus/consensus.js'
import { doubtLostLeaders } from './consensus/lostLeaders.js'
import { driveMoves } from './consensus/moveLeader.js'
import { openElection } from './consensus/opening.js'
import { driveLevels } from './members/levels.js'
import { resumeUnlent } from './members/lentSessions.js'
import { bindCommand, driveMembership } from './members/membershipDuty.js'
import { isRemoved } from './members/counted.js'
import { tendRoster } from './members/roster.js'
import { tendWays } from './members/ways.js'
import { sayZone } from './members/zone.js'
import { beginWaitingInstalls } from './replicas/installQueue.js'
import { tendLag } from './replicas/lagging.js'
import { openMissing } from './replicas/missingReplicas.js'
import { tendKeptHistory } from './reads/keptHistory.js'
import { tendReplicas } from './replicas/replicas.js'
import { confirmRightHalves } from './replicas/rightHalves.js'
import { driveInstall } from './replicas/snapshotInstall.js'
import { expireStreams } from './replicas/snapshotSend.js'
import { driveAuthChanges } from './requests/authChanges.js'
import { retryUnplaced, retryWaiting } from './requests/dispatch.js'
import { tellRefused } from './requests/spaceRefusals.js'
import { driveShardCompaction } from './revisions/compactShards.js'
import { driveSwitch } from './revisions/denseSwitch.js'
import { losePatienceWithOracle } from './revisions/leaderRevisions.js'
import { driveBalance } from './shards/balancing.js'
import { driveShardOperations } from './shards/shardOperations.js'
import { mayLead } from './state/checking.js'
import { hasNoDuties } from './state/idle.js'
import { isWell, leaderNode, leads, metaOf, shouldNotLead } from './state/membership.js'
import { hurryDuties, type Group, type NodeState, type Turn } from './state/state.js'
import { keepLogBudget } from './store/logBudget.js'
import { noticeUnfilled } from './store/repairs.js'
import { forgetFormerLoans } from './transactions/borrowedLeases.js'
import { driveOrphans } from './transactions/orphans.js'
import { tendAlarms } from './upkeep/alarms.js'
import { driveAutoCompaction } from './upkeep/autoCompaction.js'
import { keepCacheBudget } from './upkeep/cacheBudget.js'
import { driveRecounts } from './upkeep/recount.js'
import { driveChecks } from './upkeep/corruptChecks.js'
import { leaveElections, tendSlowness } from './upkeep/slowness.js'
import { endWatchesBeyondRepair } from './watch/beyondRepair.js'
import { driveFollows } from './watch/follows.js'
import { notifyProgress } from './watch/progress.js'
import { revisitOverdue } from './watch/progressRequests.js'
import { tendAbsorbed } from './replicas/absorbed.js'
import { driveMerge } from './shards/merging.js'

export interface Duties {
  due: Millis
  /** Which group comes next for what is done for a share of them at a time. */
  share: number
  /** What the meta group had applied the last time. */
  metaApplied: Index
}

export const createDuties = (): Duties => ({ due: 0, share: 0, metaApplied: 0 })

/** What a node sees to from time to time, without being asked. */
export function doDuties(turn: Turn): void {
  const { state } = turn
  const lateMs = turn.now - state.duties.due
  if (lateMs < 0) return
  state.duties.due = turn.now + state.options.heartbeatMs
  tendWays(turn)
  doubtLostLeaders(turn)
  tendSlowness(turn, lateMs)
  const share = groupsInTurn(state)
  leaveElections(turn, share)
  // A removed member may not hear what its groups are to do, so it hands over: but not to another removed one, which would hand back.
  const removed = isRemoved(state)
  const successor = successorOf(state)
  const wellSuccessor = (node: NodeId | null): boolean => successor(node) && isWell(state, turn.now, node)
  let elections = 0
  for (const group of concernsAll(state) ? state.groups.values() : groupsToVisit(state, share)) {
    if (elections < LIMITS.electionsPerTurnMax && openElection(turn, group)) elections++
    retryWaiting(turn, group)
    driveOrphans(turn, group)
    driveInstall(turn, group)
    tendLag(turn, group)
    noticeUnfilled(turn, group)
    endWatchesBeyondRepair(turn, group)
    if (share.has(group)) driveMembership(turn, group)
    losePatienceWithOracle(turn, group)
    driveFollows(turn, group)
    driveShardCompaction(turn, group)
    tendKeptHistory(turn, group)
    driveSwitch(turn, group)
    if (group.oracle !== null && group.oracle.waiting.length > 0) turn.touched.add(group)
    if (group.applying.lacksRightSince !== null) turn.touched.add(group)
    if (state.draining || !isFitToLead(turn, group)) {
      // The second call does nothing if the first has begun a transfer.
      handOver(turn, group, wellSuccessor)
      handOver(turn, group, successor)
    } else if (removed) makeWay(turn, group, node => node !== null && !state.roster.removed.includes(node))
    else if (shouldNotLead(state)) makeWay(turn, group, wellSuccessor)
    group.isResting = hasNoDuties(group)
  }
  state.duties.metaApplied = metaOf(state)?.applied ?? 0
  if (elections === LIMITS.electionsPerTurnMax) hurryDuties(turn)
  retryElsewhere(turn)
  tendReplicas(turn)
  tendAbsorbed(turn)
  confirmRightHalves(turn)
  driveMerge(turn)
  driveBalance(turn)
  openMissing(turn)
  beginWaitingInstalls(turn)
  retryUnplaced(turn)
  resumeUnlent(turn)
  tendAlarms(turn, share)
  driveRecounts(turn, share)
  tellRefused(turn)
  driveAutoCompaction(turn)
  driveChecks(turn)
  expireStreams(turn)
  keepLogBudget(turn)
  keepCacheBudget(turn)
  forgetFormerLoans(state)
  for (const { raft } of share) if (raft !== null) detachOldEntries(raft, turn.wall)
  notifyProgress(turn)
  revisitOverdue(turn)
  driveAuthChanges(turn)
  const meta = state.groups.get(META_GROUP)
  if (meta === undefined || meta.raft === null || state.draining) return
  announce(turn, meta)
  sayZone(turn, meta)
  bindMembers(turn, meta)
  decideClusterVersion(turn, meta)
  driveLevels(turn)
  driveShardOperations(turn, proposeMeta)
  driveMoves(turn)
  tendRoster(turn, share)
  followMetaLeader(turn, meta)
}

/** Whether something outside a group may have given it work, so that those at rest are visited too. */
function concernsAll(state: NodeState): boolean {
  if (!isCrowded(state) || state.shards.shards.length === 1) return true
  if (shouldNotLead(state) || isRemoved(state)) return true
  return isCutOffFromOracle(state) || metaOf(state)?.applied !== state.duties.metaApplied
}

/** A call may begin to wait at a group that is not settled for it. */
function groupsToVisit({ groups }: NodeState, share: ReadonlySet<Group>): Group[] {
  const found: Group[] = []
  for (const group of groups.values())
    if (!group.isResting || group.waiting.length > 0 || group.follows.length > 0 || share.has(group))
      found.push(group)
  return found
}

/** Those that get the duties which can wait. */
function groupsInTurn(state: NodeState): ReadonlySet<Group> {
  const groups = [...state.groups.values()]
  return new Set(isCrowded(state) ? nextShare(state.duties, groups) : groups)
}

/** Of many groups each comes so many heartbeats after the last time for what has no hurry. */
const SHARES = 10

/** Every round begins with the first one, however far past the end the last share reached. */
export function nextShare<Item>(duties: Pick<Duties, 'share'>, all: readonly Item[]): Item[] {
  const from = duties.share < all.length ? duties.share : 0
  duties.share = from + Math.ceil(all.length / SHARES)
  return all.slice(from, duties.share)
}

/**
 * A replica that does not apply must not lead: its group could write nothing, and nobody would publish its long
 * commands. Nor may one go on that keeps clients waiting for its check. The leader of an only shard follows the meta
 * group's, so these two are given away together; so they are while the only shard waits for a snapshot. Of several shards
 * each goes alone: whoever got the others might have a reason to give them back.
 */
function isFitToLead({ state, now }: Turn, group: Group): boolean {
  if (group.revisions !== null && isCutOffFromOracle(state)) return false
  if (now - (group.applying.lacksRightSince ?? now) > state.options.electionTimeoutMs) return false
  const isOnly = state.shards.shards.length === 1
  const isFit = ({ quarantined, raft, checking }: Group): boolean =>
    quarantined === null && !(isOnly && raft?.lost === true) && mayLead(checking, state.options, now)
  return isOnly ? [...state.groups.values()].every(isFit) : isFit(group)
}

/** With a damaged log of the meta group a node never learns who leads it, and gets no revisions for its shards. */
function isCutOffFromOracle({ groups }: NodeState): boolean {
  const meta = groups.get(META_GROUP)
  return meta?.raft === null && meta.quarantined !== null
}

/** Whoever leads the only shard has its state; of the others some may wait for it as well. */
function successorOf({ shards, groups, options }: NodeState): (node: NodeId | null) => boolean {
  const [only, ...more] = shards.shards
  const shard = only === undefined || more.length > 0 ? undefined : groups.get(only.group)
  const leader = shard === undefined ? null : leaderNode(shard)
  return node => leader === null || leader === options.self || node === leader
}

/** Tells the cluster this node's name, URLs and version, until the meta group's state says so. */
function announce(turn: Turn, group: Group): void {
  const { options } = turn.state
  const { meta } = group.machine
  const own = meta?.nodes.find(node => node.id === options.self)
  if (meta === null || own === undefined || leaderNode(group) === null) return
  if (wasUpgraded(own.serverVersion, options.serverVersion) && downgradeOf(meta.clusterVersion) !== null) {
    proposeMeta(turn, { kind: 'setClusterVersion', version: withDowngrade(meta.clusterVersion, false) })
    return
  }
  const told =
    own.name === options.name &&
    own.serverVersion === options.serverVersion &&
    own.clientUrls.join() === options.clientUrls.join()
  if (told) return
  proposeMeta(turn, {
    kind: 'announce',
    node: options.self,
    name: options.name,
    clientUrls: options.clientUrls,
    serverVersion: options.serverVersion,
  })
}

/**
 * Such a member ends the downgrade that took it to the older release: that release knows nothing of downgrades, and when
 * all members had it, nobody was there to say that it was over.
 */
const wasUpgraded = (before: string, now: string): boolean =>
  minorOf(before) !== null && compareVersions(minorOf(before)!, minorOf(now) ?? '') < 0

function decideClusterVersion(turn: Turn, group: Group): void {
  const { meta } = group.machine
  if (meta === null || !leads(group)) return
  const version = clusterVersionOf(meta)
  if (version !== null && compareVersions(version, meta.clusterVersion) > 0) {
    proposeMeta(turn, { kind: 'setClusterVersion', version })
  }
}

function bindMembers(turn: Turn, group: Group): void {
  const { meta } = group.machine
  const command = meta === null ? null : bindCommand(turn.state, meta, group)
  if (command !== null && leaderNode(group) !== null) proposeMeta(turn, command)
}

/** While there is one data shard, its leader is the meta group's: one node to ask, one term to report. */
function followMetaLeader(turn: Turn, meta: Group): void {
  const { state } = turn
  const leader = leaderNode(meta)
  if (
    leader === null ||
    leader === state.options.self ||
    state.moving.length > 0 ||
    state.shards.shards.length !== 1
  )
    return
  if (state.peers.get(leader)?.connected !== true) return
  const { group } = state.shards.shards[0]!
  // Where its replicas are placed, the meta group's leader need not have one.
  const shard = isElsewhere(state, group) ? undefined : state.groups.get(group)
  if (shard !== undefined && leads(shard)) handOver(turn, shard, node => node === leader)
}
