import { META_GROUP, type GroupId, type Millis, type ReplyHeader } from '@kvorum/model'
import { hasPhysicalCompaction, reclaimable } from '@kvorum/machine'
import { answerCall, finishCall, type Call } from '../calls/calls.js'
import { askPart } from '../calls/gather.js'
import { isReadElsewhere } from '../calls/remotes.js'
import { metaOf } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'

/** An answer that waits until the shards follow the alarms of `version`. */
export interface Settling {
  readonly call: Call
  readonly header: ReplyHeader
  readonly body: Uint8Array
  readonly version: number
  /** How long an answer waits for compactions under way, so that the room they make is there when it comes. */
  readonly roomBy: Millis
  /** Shards without a current replica here, whose leaders are asked instead. */
  readonly elsewhere: Map<GroupId, 'asked' | 'settled'>
}

const ROOM_MS = 2_000

/** The change is made; its answer goes out when no later write can miss it. */
export function answerAlarm(turn: Turn, call: Call, header: ReplyHeader, body: Uint8Array): void {
  const { state, now } = turn
  const version = metaOf(state)?.alarms.version ?? 0
  state.alarms.waiting.push({ call, header, body, version, roomBy: now + ROOM_MS, elsewhere: new Map() })
  recheckAlarms(turn)
}

/** Has the waiting answers checked at the end of the turn. */
export function recheckAlarms({ state: { alarms } }: Turn): void {
  alarms.moved = alarms.waiting.length > 0
}

/**
 * A barrier that is sent to a shard is answered when the replicas on this node follow the current alarms. It waits for all of them,
 * because the shard may just have been split. A member of an older release answers without waiting for the alarms.
 */
export function confirmAlarms(turn: Turn, call: Call): void {
  askPart(turn, call, { kind: 'barrier' }, META_GROUP, (later, result) => {
    if (result.ok) answerAlarm(later, call, result.value.header, result.value.body)
    else finishCall(later, call, result)
  })
}

export function settleAlarms(turn: Turn): void {
  const { alarms } = turn.state
  alarms.moved = false
  if (alarms.waiting.length === 0) return
  // A call that has timed out waits no longer, whatever becomes of the shards.
  const waiting = alarms.waiting.filter(({ call }) => !call.done)
  for (const item of waiting) askElsewhere(turn, item)
  const here = progressHere(turn.state)
  const settled = new Set(waiting.filter(item => isSettled(turn, item, here)))
  alarms.waiting = waiting.filter(item => !settled.has(item))
  for (const { call, header, body } of settled) answerCall(turn, call, header, body)
}

/** After a failure the duties ask again. */
function askElsewhere(turn: Turn, item: Settling): void {
  const { call, elsewhere } = item
  for (const group of unsettledElsewhere(turn, item)) {
    if (elsewhere.has(group)) continue
    elsewhere.set(group, 'asked')
    askPart(turn, call, { kind: 'barrier' }, group, (_, { ok }) => {
      if (ok) elsewhere.set(group, 'settled')
      else elsewhere.delete(group)
    })
  }
}

function unsettledElsewhere({ state }: Turn, { call, elsewhere }: Settling): GroupId[] {
  if (call.request.kind === 'barrier' || call.origin.kind === 'self') return []
  return state.shards.shards
    .map(({ group }) => group)
    .filter(id => elsewhere.get(id) !== 'settled' && isReadElsewhere(state, id))
}

/** How far the slowest of the replicas on this node has come. */
interface Progress {
  /** Of the alarms that it follows. */
  readonly version: number
  readonly isCompacting: boolean
}

function progressHere(state: NodeState): Progress {
  let version = Infinity
  let isCompacting = false
  for (const { id, range, quarantined, machine } of state.groups.values()) {
    if (range === null || quarantined !== null || isReadElsewhere(state, id)) continue
    const { shard } = machine
    if (shard === null) return { version: -Infinity, isCompacting }
    version = Math.min(version, shard.guard.version)
    isCompacting ||= hasPhysicalCompaction(shard) || reclaimable(shard) !== null
  }
  return { version, isCompacting }
}

const isSettled = (turn: Turn, item: Settling, here: Progress): boolean =>
  here.version >= item.version &&
  (turn.now >= item.roomBy || !here.isCompacting) &&
  unsettledElsewhere(turn, item).length === 0
