import { META_GROUP, type GroupId, type NodeId } from '@kvorum/model'
import { descriptorOf, placedShard, wantedNodes } from '@kvorum/placement'
import { lagsAfterMove } from '../state/lag.js'
import { isWell, metaOf } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'
import { failCall, type Call } from './calls.js'
import { canForwardTo, forwardCall } from './forwarding.js'
import { enterStage } from './stages.js'

/**
 * A shard that this node has no replica of. Requests go to the node that was found to lead it; while none is known,
 * to those that the map names, one after the other, and when all have said no, again a little later.
 */
export interface Remote {
  leader: NodeId | null
  /** Said that they do not lead, since the last look around. */
  readonly tried: Set<NodeId>
  waiting: Call[]
  /** How many times in a row nobody was found to lead it. */
  misses: number
}

/** By group; at most one for each shard of the map. */
export type Remotes = Map<GroupId, Remote>

/** Whether the map places the shard by itself: then it may be elsewhere, and here only where the map says so. */
export function isElsewhere(state: NodeState, group: GroupId): boolean {
  const meta = metaOf(state)
  return meta !== null && placedShard(meta, group) !== undefined
}

/** What has no current state here, and need not have one: it is not placed here, or still on its way. */
export function isReadElsewhere(state: NodeState, id: GroupId): boolean {
  const group = state.groups.get(id)
  return (group === undefined || group.machine.installing || group.isDropped) && isElsewhere(state, id)
}

/** One of several shards that should have a replica here. The split that makes it has not been applied here yet. */
const isMissing = (state: NodeState, id: GroupId): boolean =>
  !state.groups.has(id) && state.shards.shards.length > 1 && descriptorOf(state.shards, id) !== undefined

/**
 * A removed member leaves its shards one by one, and its replica of one that it has left no longer hears who leads. It may still
 * have to ask that shard: if it has the only copy of a merged shard, nobody else can finish the merge.
 */
export const mayHaveLeft = ({ roster, options }: NodeState, id: GroupId): boolean =>
  id !== META_GROUP && roster.removed.includes(options.self)

/** Usually such a replica is there a moment later. On a node that is catching up it can take minutes, and no call waits for that. */
export function isOverdue({ state, now }: Turn, id: GroupId, call: Call): boolean {
  const hasWaited = now - call.arrived >= state.options.heartbeatMs || state.remotes.has(id)
  return (hasWaited || isSplitElsewhere(state, id)) && isMissing(state, id)
}

/** The right half of a shard that has no replica here. It will not get one by the split. */
const isSplitElsewhere = ({ splits, groups }: NodeState, id: GroupId): boolean =>
  splits.some(({ group, right }) => right === id && !groups.has(group))

/** Sends the call where the shard's leader is, or lets it wait for one. */
export function placeElsewhere(turn: Turn, group: GroupId, call: Call): void {
  if (call.done) return
  // Who sent it on looks for the leader itself.
  if (call.origin.kind === 'peer') {
    failCall(turn, call, 'notLeader')
    return
  }
  const remote = remoteOf(turn.state, group)
  const node = candidateOf(turn, group, remote)
  if (node === null) {
    call.mayHaveEffect = false
    enterStage(call, 'leader', turn.now)
    remote.waiting.push(call)
    retrySoon(turn, remote)
    return
  }
  call.mayHaveEffect = true
  enterStage(call, 'forward', turn.now)
  forwardCall(turn, call, group, node)
}

/** In heartbeats. */
const FIRST_RETRY = 1 / 16

/** After a split or a transfer, a shard lacks a leader for a few milliseconds. The pause doubles, up to a heartbeat. */
function retrySoon({ state, now }: Turn, { misses }: Remote): void {
  const pause = Math.ceil(state.options.heartbeatMs * FIRST_RETRY * 2 ** misses)
  state.duties.due = Math.min(state.duties.due, now + pause)
}

/** What a node answered to a request for a shard elsewhere. */
export function noteRemote(state: NodeState, group: GroupId, node: NodeId, leads: boolean): void {
  const here = state.groups.get(group)
  const isUnfit = here !== undefined && (here.quarantined !== null || lagsAfterMove(here))
  if (!isUnfit && !isReadElsewhere(state, group) && !isMissing(state, group) && !mayHaveLeft(state, group))
    return
  const remote = remoteOf(state, group)
  if (leads) {
    remote.leader = node
    remote.misses = 0
    remote.tried.clear()
    return
  }
  remote.tried.add(node)
  if (remote.leader === node) remote.leader = null
}

/** Those who wait look around again. */
export function retryElsewhere({ state, routing }: Turn): void {
  for (const remote of state.remotes.values()) {
    const { waiting } = remote
    if (remote.tried.size > 0) remote.tried.clear()
    if (waiting.length === 0) continue
    remote.waiting = []
    remote.misses++
    for (const call of waiting) if (!call.done) routing.push(call)
  }
}

function remoteOf(state: NodeState, group: GroupId): Remote {
  const known = state.remotes.get(group)
  if (known !== undefined) return known
  const remote: Remote = { leader: null, tried: new Set(), waiting: [], misses: 0 }
  state.remotes.set(group, remote)
  return remote
}

/**
 * A member that has said that it should not lead is asked only after so many misses. It rarely leads, and if it is stopping,
 * it may close before it answers: then nobody knows whether a write was applied.
 */
const UNWELL_AFTER_MISSES = 3

function candidateOf({ state, now }: Turn, group: GroupId, { leader, tried, misses }: Remote): NodeId | null {
  const mayAsk = (node: NodeId): boolean => canForwardTo(state, node) && !tried.has(node)
  if (leader !== null && mayAsk(leader)) return leader
  const descriptor = descriptorOf(state.shards, group)
  const meta = metaOf(state)
  const named = (descriptor?.replicas ?? []).map(({ node }) => node)
  const wanted = meta === null || group === META_GROUP ? [] : wantedNodes(meta, group)
  const others = mayHaveLeft(state, group) ? state.peers.keys() : []
  const candidates = [...named, ...wanted, ...others].filter(mayAsk)
  const well = candidates.find(node => isWell(state, now, node))
  return well ?? (misses >= UNWELL_AFTER_MISSES ? (candidates[0] ?? null) : null)
}
