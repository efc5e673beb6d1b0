import {
  decodeReply,
  isPoint,
  META_GROUP,
  rangesOf,
  type ClientResult,
  type GroupId,
  type Index,
  type Revision,
} from '@kvorum/model'
import type { MetaState } from '@kvorum/placement'
import { openCall, type Call } from '../calls/calls.js'
import { noteOracleTerm } from '../state/headers.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { readAtOneRevision, readStanding, resolveAndRead } from './oracleReads.js'
import { mayShare, readTogether, type KeyRead } from './readsOfShard.js'
import { askPromise, replicasFor, resolvedAt, revisionNeeded } from './resolution.js'
import type { StandsAt } from './standing.js'

/**
 * Linearizable reads where the oracle gives revisions. All that arrive in one turn share a question for the current revision.
 * A read needs nobody else if this node knows that its shards are resolved that far. Otherwise it asks their leaders.
 */
export interface CurrentReads {
  /** Empty between two turns. */
  waiting: Call[]
  /** The oracle's last answer. */
  revision: Revision
}

export const createCurrentReads = (): CurrentReads => ({ waiting: [], revision: 0 })

interface Current {
  readonly at: StandsAt
  /** With all that was acknowledged before the question; null: this node may lack some of it. */
  readonly meta: MetaState | null
  /** Nothing was written since the question before, so a promise may serve later reads. */
  readonly isSteady: boolean
}

export function readCurrent({ state }: Turn, call: Call): void {
  state.currentReads.waiting.push(call)
}

export function askCurrent(turn: Turn): void {
  const { currentReads, options } = turn.state
  const calls = currentReads.waiting
  if (calls.length === 0) return
  currentReads.waiting = []
  const origin = {
    kind: 'own',
    done: (later: Turn, result: ClientResult) => share(later, calls, result),
  } as const
  const due = turn.now + options.electionTimeoutMs * 2
  const call = openCall(turn, origin, { kind: 'oracle', ask: { kind: 'current' } }, due)
  if (call !== null) turn.routing.push(call)
}

/** Without an answer each read asks again by itself, for as long as its client waits. */
function share(turn: Turn, calls: readonly Call[], result: ClientResult): void {
  if (!result.ok) {
    for (const call of calls) readAtOneRevision(turn, call)
    return
  }
  const { state } = turn
  const { revision, term } = result.value.header
  noteOracleTerm(state, term)
  const reply = decodeReply(result.value.body)
  // The oracle of an older release does not say how far its log is.
  const meta = reply.kind === 'resolved' ? metaAt(state, reply.index) : null
  const current = { at: { revision, term }, meta, isSteady: revision === state.currentReads.revision }
  state.currentReads.revision = revision
  readAll(turn, calls, current)
}

function metaAt({ groups }: NodeState, index: Index): MetaState | null {
  const group = groups.get(META_GROUP)
  if (group === undefined || group.quarantined !== null || group.machine.installing) return null
  return group.machine.applied >= index ? group.machine.meta : null
}

function readAll(turn: Turn, calls: readonly Call[], current: Current): void {
  const unresolved = new Map<Group, KeyRead[]>()
  for (const call of calls) {
    if (call.done || call.request.kind !== 'read') continue
    const ranges = rangesOf(call.request.op)
    const groups = replicasFor(turn.state, ranges)
    const indices = knownIndices(turn, groups, revisionNeeded(call.request.op, current.at.revision), current)
    const [group, key] = [groups[0], ranges.length === 1 && isPoint(ranges[0]!) ? ranges[0] : undefined]
    if (indices !== null) readStanding(turn, call, current.at, indices, 0)
    else if (group === undefined || key === undefined || !mayShare(group, key))
      resolveAndRead(turn, call, current.at)
    else if (unresolved.has(group)) unresolved.get(group)!.push({ call, key })
    else unresolved.set(group, [{ call, key }])
  }
  for (const [group, reads] of unresolved) readTogether(turn, group, reads, current.at)
}

/** Where each shard has applied all that a read may see. Null: a leader has to be asked. */
function knownIndices(
  turn: Turn,
  groups: readonly Group[],
  needed: Revision,
  { at, meta, isSteady }: Current,
): Map<GroupId, Index> | null {
  if (meta === null || groups.length === 0) return null
  const indices = new Map<GroupId, Index>()
  for (const group of groups) {
    const index = resolvedAt(turn.state, group, needed)
    if (index !== null && hasAllOf(group, meta)) indices.set(group.id, index)
    // The read does not wait for that: the locks of other keys may hold it up.
    else if (index === null && isSteady) askPromise(turn, group, at.revision, null)
  }
  return indices.size === groups.length ? indices : null
}

/** Rights, alarms and compactions take no revision, so an old promise says nothing of them. */
function hasAllOf({ machine }: Group, { auth, alarms, compacted }: MetaState): boolean {
  const { authFence, guard, compactRevision } = machine.shard!
  return authFence.revision >= auth.fence && guard.version >= alarms.version && compactRevision >= compacted
}
