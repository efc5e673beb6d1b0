import {
  ALL_KEYS,
  decodeReply,
  type ClientResult,
  type GroupId,
  type Millis,
  type Revision,
} from '@kvorum/model'
import { openCall } from '../calls/calls.js'
import { noteSeen } from '../state/headers.js'
import type { NodeState, Turn } from '../state/state.js'
import type { ShardHub } from './hub.js'
import { mergingWants, type Merging } from './merging.js'
import { notePromise } from './news.js'

/** Asks the leaders of shards to promise what the hubs wait for. Called once a turn. */
export function askLeaders(turn: Turn, hubs: readonly ShardHub[]): void {
  const { hub } = turn.state
  const wanted = new Map<GroupId, Revision>()
  hub.asking.due = Infinity
  for (const { merging } of hubs) {
    if (merging === null) continue
    const wants = mergingWants(merging)
    if (waitsForGap(turn, merging, wants[0]?.revision ?? 0, wants.length)) continue
    for (const { group, revision } of wants) wanted.set(group, Math.max(revision, wanted.get(group) ?? 0))
  }
  for (const [group, revision] of wanted) {
    const { resolving, again } = hub.asking
    if (!resolving.has(group) && turn.now >= (again.get(group) ?? 0)) askLeader(turn, group, revision)
  }
}

/** About as many as a cluster can answer for in a millisecond. */
const SHARDS_PER_MS = 10
/** A hub whose shards are written in rotation moves all the time, and could still stay a whole rotation behind. */
const WAITS_MAX = 4

/**
 * Concurrent writes to different shards reach a node slightly out of order, and the gaps close by themselves. A gap that an
 * unused revision or a shard on other nodes leaves does not. So a hub waits for as long as asking would take, and then asks.
 */
export function waitsForGap(
  { now, state }: Turn,
  merging: Merging,
  wanted: Revision,
  shards: number,
): boolean {
  if (shards === 0) {
    merging.stalled = null
    return false
  }
  const { emitted } = merging.watch
  if (merging.stalled === null || emitted >= merging.stalled.wanted)
    merging.stalled = { emitted, since: now, wanted, wantedSince: now }
  else if (merging.stalled.emitted !== emitted) merging.stalled = { ...merging.stalled, emitted, since: now }
  const waitMs = Math.floor(shards / SHARDS_PER_MS)
  const until = Math.min(merging.stalled.since + waitMs, merging.stalled.wantedSince + WAITS_MAX * waitMs)
  if (now >= until) return false
  state.hub.asking.due = Math.min(state.hub.asking.due, until)
  return true
}

export const nextAskOfWatchers = ({ hub }: NodeState): Millis =>
  hub.merged.size === 0 && hub.remote.hubs.size === 0 ? Infinity : hub.asking.due

function askLeader(turn: Turn, group: GroupId, revision: Revision): void {
  const { asking } = turn.state.hub
  asking.resolving.add(group)
  const done = (later: Turn, result: ClientResult): void => {
    asking.resolving.delete(group)
    const reply = result.ok ? decodeReply(result.value.body) : null
    if (result.ok && reply?.kind === 'resolved') {
      asking.again.delete(group)
      notePromise(later, group, { revision: result.value.header.revision, index: reply.index })
    } else asking.again.set(group, later.now + later.state.options.heartbeatMs)
  }
  const request = { kind: 'resolve', group, revision, ranges: [ALL_KEYS] } as const
  const call = openCall(turn, { kind: 'own', done }, request, dueOf(turn))
  if (call !== null) turn.routing.push(call)
}

/**
 * Asks the oracle for the highest revision it has handed out, for those who want to know how far they are. `told` is
 * called with 0 when there is no answer.
 */
export function askCurrent(turn: Turn, told: (turn: Turn, revision: Revision) => void): void {
  const { asking } = turn.state.hub
  if (asking.current !== null) {
    asking.current.push(told)
    return
  }
  asking.current = [told]
  const done = (later: Turn, result: ClientResult): void => {
    const waiting = asking.current ?? []
    asking.current = null
    const revision = result.ok ? result.value.header.revision : 0
    noteSeen(later.state, revision)
    for (const one of waiting) one(later, revision)
  }
  const request = { kind: 'oracle', ask: { kind: 'current' } } as const
  const call = openCall(turn, { kind: 'own', done }, request, dueOf(turn))
  if (call !== null) turn.routing.push(call)
}

const dueOf = ({ now, state }: Turn): Millis => now + state.options.electionTimeoutMs * 2
