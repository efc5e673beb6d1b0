import { LIMITS, type GroupId, type Millis, type NodeId, type ShardStep } from '@kvorum/model'
import {
  canDrain,
  isBusy,
  isMerging,
  MERGES_FROM_LEVEL,
  operationOn,
  planBalance,
  planLeaders,
  wantedNodes,
  zoneKey,
  zoneOf,
  type BalanceCluster,
  type BalanceNode,
  type BalancePolicy,
  type HeldLeader,
  type MetaState,
} from '@kvorum/placement'
import { leaderNode, shouldNotLead } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'
import type { BalanceOptions } from '../state/types.js'
import { splitsOf } from './splitView.js'
import { mergeStepOf } from './mergeView.js'

/** The cluster as this node sees it, for the balancer. */
export interface Balancing {
  /** Since when each member has been there, or not. Every node notes it, so that a new leader knows it too. */
  readonly presence: Map<NodeId, { present: boolean; since: Millis }>
  /** Since when members have been slow; noted by every node too. */
  readonly slowSince: Map<NodeId, Millis>
  /** Since when each leadership that was placed by hand has been held where it is; noted by every node too. */
  readonly held: Map<GroupId, { hold: HeldLeader; since: Millis }>
  /** Shards whose leaders are being asked for; at most one for each of the map. */
  readonly looking: Set<GroupId>
  /** Those of which nobody has answered; the same bound. */
  readonly leaderless: Set<GroupId>
  due: Millis
}

export const createBalancing = (): Balancing => ({
  presence: new Map(),
  slowSince: new Map(),
  held: new Map(),
  looking: new Set(),
  leaderless: new Set(),
  due: 0,
})

/** By default a dead node's replicas are rebuilt after five minutes: a restart must not copy them. */
export const DEFAULT_BALANCE: BalanceOptions = {
  deadAfterMs: 300_000,
  steadyAfterMs: 10_000,
  everyMs: 1_000,
  movesMax: 2,
  transfersMax: 16,
  holdLeaderMs: 3_600_000,
  splitBytes: null,
  mergeBytes: 0,
  tellLoadsMs: 5_000,
  busyRequests: 1_000,
  hotForMs: 60_000,
}

/** What the balancer would do now, as this node sees the cluster. */
export function planOf(
  state: NodeState,
  meta: MetaState,
  now: Millis,
  balance: BalanceOptions = DEFAULT_BALANCE,
): ShardStep[] {
  const cluster = clusterOf(state, meta, now)
  const policy = policyOf(meta, balance)
  const splits = splitsOf(state, meta, now, balance)
  // The leadership of an only shard follows the meta group's.
  if (meta.placement.replicas === 0 && cluster.shards.length === 1) return splits
  const planned = (meta.placement.replicas > 0 ? planBalance : planLeaders)(cluster, policy)
  // The move of a shard that is being split or merged would be refused, and use up the round's only proposal.
  const possible = planned.filter(
    ({ group }) => !isMerging(meta, group) && operationOn(meta, group) === undefined,
  )
  const steps = withSplits(possible, splits)
  if (!steps.every(({ reason }) => CAN_WAIT.has(reason))) return steps
  const merge = mergeStepOf(state, meta, cluster, now)
  if (merge === null)
    return isMergePutOff(state, meta, cluster, now, balance)
      ? steps.filter(({ kind }) => kind !== 'move')
      : steps
  // The level may be long in coming: it needs every member, on a release that knows it.
  if (meta.level < MERGES_FROM_LEVEL) return [...steps, merge]
  const merging = merge.kind === 'merge' ? [merge.group, merge.right] : [merge.group]
  // Evening out would move apart what is brought together.
  return [merge, ...steps.filter(({ kind, group }) => kind === 'transfer' && !merging.includes(group))]
}

/** A merge waits only for members that have not been slow for long. Evening out would undo the moves made for it so far. */
function isMergePutOff(
  state: NodeState,
  meta: MetaState,
  { nodes, shards }: BalanceCluster,
  now: Millis,
  { deadAfterMs }: BalanceOptions,
): boolean {
  const { slowSince } = state.balancing
  if (meta.level < MERGES_FROM_LEVEL || !nodes.some(({ slow }) => slow)) return false
  const recovered = nodes.map(node => ({
    ...node,
    slow: now - (slowSince.get(node.node) ?? now) >= deadAfterMs,
  }))
  return mergeStepOf(state, meta, { nodes: recovered, shards }, now) !== null
}

/** One step for each shard: a repair comes before its split, and the split before evening out, which then moves only a half. */
function withSplits(steps: readonly ShardStep[], splits: readonly ShardStep[]): ShardStep[] {
  const has = (some: readonly ShardStep[], id: GroupId): boolean => some.some(({ group }) => group === id)
  const kept = steps.filter(({ group, reason }) => !CAN_WAIT.has(reason) || !has(splits, group))
  return [...kept, ...splits.filter(({ group }) => !has(kept, group))]
}

const CAN_WAIT: ReadonlySet<ShardStep['reason']> = new Set([
  'replicasUneven',
  'requestsUneven',
  'bytesUneven',
  'leadersUneven',
])

/** Whether what the node holds has somewhere else to go. */
export function mayDrain(state: NodeState, meta: MetaState, now: Millis, node: NodeId): boolean {
  const policy = policyOf(meta, state.options.balance ?? DEFAULT_BALANCE)
  return canDrain(clusterOf(state, meta, now), policy, node)
}

/** Every node notes who is there, and who is slow. */
export function notePresence({ state, now }: Turn, meta: MetaState): void {
  const { presence, slowSince } = state.balancing
  for (const { id } of meta.nodes) {
    const peer = state.peers.get(id)
    const present = id === state.options.self || (peer?.connected === true && peer.trusted)
    if (presence.get(id)?.present !== present) presence.set(id, { present, since: now })
    if (!isSlow(state, id, now)) slowSince.delete(id)
    else if (!slowSince.has(id)) slowSince.set(id, now)
  }
  for (const node of presence.keys()) {
    if (meta.nodes.some(({ id }) => id === node)) continue
    presence.delete(node)
    slowSince.delete(node)
  }
}

const isSlow = (state: NodeState, id: NodeId, now: Millis): boolean =>
  id === state.options.self ? shouldNotLead(state) : now < (state.peers.get(id)?.slowUntil ?? 0)

/** It has been away for so long, as far as this node knows, that its replicas are made again elsewhere. */
export function isMissingForGood({ state, now }: Turn, node: NodeId): boolean {
  const seen = state.balancing.presence.get(node)
  const { deadAfterMs } = state.options.balance ?? DEFAULT_BALANCE
  return seen !== undefined && !seen.present && now - seen.since >= deadAfterMs
}

/** Every node notes since when leaderships are held. Each command makes a new record, so repeating one renews its time. */
export function noteHeldLeaders({ state, now }: Turn, meta: MetaState): void {
  const { held } = state.balancing
  for (const hold of meta.heldLeaders)
    if (held.get(hold.group)?.hold !== hold) held.set(hold.group, { hold, since: now })
  for (const group of held.keys())
    if (!meta.heldLeaders.some(other => other.group === group)) held.delete(group)
}

/** A leadership that was placed by hand and need not stay any longer: it has been long enough, or the node is away. */
export function heldInVain(
  state: NodeState,
  meta: MetaState,
  now: Millis,
  { holdLeaderMs, steadyAfterMs }: BalanceOptions,
): HeldLeader | undefined {
  const { held, presence } = state.balancing
  return meta.heldLeaders.find(({ group, node }) => {
    const since = held.get(group)?.since ?? now
    const seen = presence.get(node)
    const isAway = seen === undefined || (!seen.present && now - seen.since >= steadyAfterMs)
    return isAway || now - since >= holdLeaderMs
  })
}

const policyOf = (meta: MetaState, balance: BalanceOptions): BalancePolicy => ({
  ...balance,
  replicas: meta.placement.replicas,
  shardsPerNodeMax: LIMITS.shardsPerNodeMax,
})

function clusterOf(state: NodeState, meta: MetaState, now: Millis): BalanceCluster {
  const nodes = meta.nodes.map(({ id, learner }): BalanceNode => {
    const seen = state.balancing.presence.get(id)
    const forMs = seen === undefined ? 0 : now - seen.since
    return {
      node: id,
      presentMs: seen?.present === true ? forMs : null,
      missingMs: seen?.present === true ? 0 : forMs,
      draining: meta.placement.draining.includes(id),
      learner,
      slow: isSlow(state, id, now),
      full: meta.alarms.active.some(({ member, alarm }) => member === id && alarm === 'noSpace'),
      zone: zoneKey(zoneOf(meta, id)),
    }
  })
  const shards = meta.shards.shards.map(({ group }) => {
    const leader = leaderOf(state, group)
    return {
      group,
      replicas: wantedNodes(meta, group),
      settled: !isBusy(meta, group),
      leader,
      led: isLed(state, group),
      held: isHeld(meta, group, leader),
      bytes: state.groups.get(group)?.machine.shard?.logicalBytes ?? state.loads.told.get(group)?.bytes ?? 0,
      weight: state.loads.told.get(group)?.weight.units ?? 0,
    }
  })
  return { nodes, shards }
}

/** By a leader that can be asked, or that has told lately what it carries; null: not known. */
export function isLed(state: NodeState, group: GroupId): boolean | null {
  const leader = leaderOf(state, group)
  if (leader === state.options.self || state.loads.told.has(group)) return true
  if (leader !== null && state.peers.get(leader)?.connected === true) return true
  return state.balancing.leaderless.has(group) ? false : null
}

/** The shard is elsewhere and has not reported lately. A leader that has lost its majority says so only when it is asked. */
export const isLeaderRemembered = ({ groups, loads }: NodeState, group: GroupId): boolean =>
  !groups.has(group) && !loads.told.has(group)

const isHeld = (meta: MetaState, group: GroupId, leader: NodeId | null): boolean =>
  leader !== null && meta.heldLeaders.some(held => held.group === group && held.node === leader)

/** As far as this node knows: it asks nobody for it. */
export function leaderOf(state: NodeState, id: GroupId): NodeId | null {
  const group = state.groups.get(id)
  return group === undefined ? (state.remotes.get(id)?.leader ?? null) : leaderNode(group)
}
