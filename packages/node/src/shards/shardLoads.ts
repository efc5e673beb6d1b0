import { compareBytes, LIMITS, type GroupId, type Millis, type NodeId, type ShardLoad } from '@kvorum/model'
import {
  heatsAfter,
  middleOf,
  NO_WEIGHT,
  pointsOf,
  weightAfter,
  weightMoved,
  type Heats,
  type KeyPoint,
  type MetaState,
  type Weight,
} from '@kvorum/placement'
import { isReadElsewhere, noteRemote } from '../calls/remotes.js'
import { leads } from '../state/membership.js'
import { sendTo, type Group, type NodeState, type Turn } from '../state/state.js'
import type { BalanceOptions } from '../state/types.js'
import { createDemand, type Demand, type Middle } from './demand.js'
import { bytesOf, driveMeasuring, isUnread, type Measuring } from './measuring.js'
import { hasMoreVotersThanReplicas, splitBytesOf } from './splitView.js'

/** The load of each shard. Leaders report it to all members, so any of them can lead the meta group or show a plan. */
export interface ShardLoads {
  /** The latest report for each shard. */
  readonly told: Map<GroupId, ToldLoad>
  heats: Heats
  due: Millis
  readonly measuring: Measuring
}

export interface ToldLoad extends ShardLoad {
  readonly at: Millis
  /** Since when it has had this epoch and few requests. */
  readonly quietSince: Millis
  readonly weight: Weight
  /** The nodes of its replicas at the last look; null: there has been none. */
  readonly places: string | null
}

export const createShardLoads = (): ShardLoads => ({
  told: new Map(),
  heats: new Map(),
  due: 0,
  measuring: { busy: false, corrections: 0, measured: new Map() },
})

/** Splitting off a smaller share would bring no relief, as when one key gets most of the requests. */
const LEAST_SHARE_OF_REQUESTS = 0.25
/** If a smaller share of the requests is left where half of them used to be, they have moved on to other keys. */
const LEAST_SHARE_STAYING = 1 / 16
/** A quiet shard has at most this share of a busy one's requests, so two of them together are far from a split. */
const QUIET_SHARE = 0.125
/** A report is discarded after this many reporting intervals. */
const STALE_AFTER = 3
/** Every leader reports a change of load within this many intervals. Its first report covers only a part of it. */
const REPORTS_APART = 2

export function driveShardLoads(turn: Turn, meta: MetaState): void {
  const { state, now } = turn
  const { balance } = state.options
  const bytesMax = splitBytesOf(meta, balance) || Infinity
  const { loads } = state
  if (balance === undefined || !needsReports(meta, balance)) {
    if (loads.told.size > 0) loads.told.clear()
    return
  }
  const merges = balance.mergeBytes > 0 && meta.shards.shards.length > 1
  driveMeasuring(turn, bytesMax, merges)
  if (now < loads.due) return
  loads.due = now + balance.tellLoadsMs
  forget(turn, meta, balance.tellLoadsMs * STALE_AFTER)
  noteMoves(turn, meta)
  const own = [...state.groups.values()]
    .flatMap(group => loadOf(turn, group, bytesMax, balance))
    .filter(load => !merges || !invitesWrongMerge(state, load, balance))
  receiveLoads(turn, state.options.self, own)
  if (own.length > 0)
    for (const [node, peer] of state.peers)
      if (peer.connected && peer.trusted) sendTo(turn, node, { kind: 'loads', loads: own })
  const shards = [...loads.told.values()]
  loads.heats = heatsAfter(loads.heats, shards, now, balance.busyRequests)
}

/** A quiet shard that only seems small is not reported until it has been read. */
const invitesWrongMerge = (
  { groups, loads }: NodeState,
  { group, bytes, requests }: ShardLoad,
  { mergeBytes, busyRequests }: BalanceOptions,
): boolean =>
  bytes < mergeBytes &&
  requests <= busyRequests * QUIET_SHARE &&
  isUnread(loads.measuring, groups.get(group)!.machine.shard!)

/** Splits and merges need them. They also tell the balancer who leads the shards that its own node does not hold. */
const needsReports = (meta: MetaState, balance: BalanceOptions): boolean =>
  balance.tellLoadsMs !== Infinity &&
  (splitBytesOf(meta, balance) > 0 || balance.mergeBytes > 0 || hasMoreVotersThanReplicas(meta))

export function receiveLoads({ state, now }: Turn, leader: NodeId, loads: readonly ShardLoad[]): void {
  const { told } = state.loads
  // Until the next look: shards that are on no map are forgotten.
  if (told.size > LIMITS.shardsMax) return
  const { busyRequests = 0, hotForMs = Infinity, tellLoadsMs = 0 } = state.options.balance ?? {}
  let isReweighed = false
  for (const load of loads) {
    const { group, epoch, requests } = load
    const known = told.get(group)
    const before = known?.epoch === epoch ? known : undefined
    const quietSince =
      before !== undefined && requests <= busyRequests * QUIET_SHARE ? before.quietSince : now
    const weight = weightAfter(before?.weight ?? NO_WEIGHT, requests / busyRequests, now, hotForMs)
    isReweighed ||= before !== undefined && weight.units !== before.weight.units
    told.set(group, { ...load, at: now, quietSince, weight, places: before?.places ?? null })
    // Otherwise the balancer would know the leader only of shards that its own node has sent a request to.
    if (leader !== state.options.self && isReadElsewhere(state, group)) noteRemote(state, group, leader, true)
  }
  if (isReweighed) reweigh(told, busyRequests, now, hotForMs - REPORTS_APART * tellLoadsMs)
}

/**
 * Leaders report at different moments. If weights changed one leader at a time, an even load that begins or ends would look
 * uneven in between, and replicas would be moved for it. So those that are about to change do so with the first.
 */
function reweigh(told: ShardLoads['told'], busyRequests: number, now: Millis, steadyMs: Millis): void {
  for (const load of told.values()) {
    if (load.weight.offSince === null) continue
    const weight = weightAfter(load.weight, load.requests / busyRequests, now, steadyMs)
    told.set(load.group, { ...load, weight })
  }
}

function forget({ state, now }: Turn, meta: MetaState, staleMs: Millis): void {
  const { told } = state.loads
  const epochs = new Map(meta.shards.shards.map(({ group, epoch }) => [group, epoch]))
  for (const { group, epoch, at } of told.values())
    if (epochs.get(group) !== epoch || now - at > staleMs) told.delete(group)
}

function noteMoves({ state, now }: Turn, meta: MetaState): void {
  const { told } = state.loads
  for (const { group, replicas } of meta.shards.shards) {
    const load = told.get(group)
    const places = replicas.map(({ node }) => node).join()
    if (load === undefined || load.places === places) continue
    told.set(group, {
      ...load,
      places,
      weight: load.places === null ? load.weight : weightMoved(load.weight, now),
    })
  }
}

function loadOf(
  { state, now }: Turn,
  group: Group,
  bytesMax: number,
  { busyRequests, hotForMs }: BalanceOptions,
): ShardLoad[] {
  const { machine, demand } = group
  const { shard } = machine
  if (shard === null || !leads(group)) return []
  const { bytes, middle } = bytesOf(state.loads.measuring, shard, bytesMax)
  const { requests, keys } = demand
  // Only busy shards need a middle, and sorting the keys of all shards would take long.
  const points = requests < busyRequests ? [] : pointsOf(keys)
  const requestsMiddle = middleOf(points, {
    total: keys.length,
    start: shard.range.start,
    leastShare: LEAST_SHARE_OF_REQUESTS,
  })
  const lasting =
    requestsMiddle === null
      ? null
      : (keptMiddle(demand) ?? newMiddle(requestsMiddle, points, keys.length, now))
  group.demand = createDemand(lasting)
  return [
    {
      group: group.id,
      epoch: shard.epoch,
      bytes,
      bytesMiddle: middle,
      requests,
      requestsMiddle: lasting !== null && now - lasting.since >= hotForMs ? requestsMiddle : null,
    },
  ]
}

function newMiddle(key: Uint8Array, points: readonly KeyPoint[], total: number, since: Millis): Middle {
  const low = points.findLast(({ before }) => before < total / 4)!.key
  const high = points.findLast(({ before }) => before <= (total * 3) / 4)!.key
  return { key, since, low, high }
}

/**
 * The last middle, if it still divides the requests. Those for ever higher keys, as in a queue or a time series, soon leave it
 * behind: one half would get them all, and be split in its turn. So does the head of a long queue, though later: the middle
 * lies between head and tail, but neither stays where it was.
 */
function keptMiddle({ keys, lastMiddle }: Demand): Middle | null {
  if (lastMiddle === null) return null
  const { key: middle, low, high } = lastMiddle
  const before = keys.filter(key => compareBytes(key, middle) < 0).length
  if (Math.min(before, keys.length - before) < keys.length * LEAST_SHARE_OF_REQUESTS) return null
  const staying = keys.filter(key => compareBytes(key, compareBytes(key, middle) < 0 ? low : high) <= 0)
  return staying.length >= keys.length * LEAST_SHARE_STAYING ? lastMiddle : null
}
