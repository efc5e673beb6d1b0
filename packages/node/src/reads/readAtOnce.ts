import { readNow, type Machine } from '@kvorum/machine'
import {
  ok,
  passesFence,
  plainAnswer,
  type ClientRequest,
  type ClientResult,
  type GroupId,
  type Index,
  type RangeReply,
  type Revision,
} from '@kvorum/model'
import { hasKeysOf } from '../calls/routing.js'
import { isUnchecked } from '../state/checking.js'
import { hasState } from '../state/groupMachine.js'
import { keepTerm, noteTold, termOf } from '../state/headers.js'
import { inOracleMode, isAbsorbed } from '../state/membership.js'
import type { Group, NodeState } from '../state/state.js'
import { hasReadNewer } from './reads.js'

/**
 * Answers a serializable read of one key that is in memory, in a cluster of one shard. That orders nothing, so it needs no turn.
 * Null: the request takes the usual way, which also decides every refusal.
 */
export function readAtOnce(state: NodeState, request: ClientRequest): ClientResult | null {
  if (request.kind !== 'read' || !request.serializable) return null
  const { op, at, maxAgeMs } = request
  if (op.kind !== 'range' || at !== undefined || maxAgeMs !== undefined) return null
  const group = servingShard(state)
  if (group === null || !hasKeysOf(group, request)) return null
  const shard = group.machine.shard!
  if (isRefused(shard, request)) return null
  const read = readNow(shard, state.overlay, op)
  if (read === null) return null
  state.operations.ranges++
  noteTold(state, read.revision)
  const header = keepTerm(state, { revision: read.revision, term: termOf(state, group) })
  return ok(plainAnswer(header, { kind: 'op', op: read.reply }))
}

/**
 * One key that is in memory, at a revision to which its shard is resolved at `index`. Null: the read takes the usual way, which also
 * decides every refusal.
 */
export function readResolved(
  state: NodeState,
  id: GroupId,
  request: Extract<ClientRequest, { kind: 'read' }>,
  revision: Revision,
  index: Index,
): RangeReply | null {
  const group = state.groups.get(id)
  if (request.op.kind !== 'range' || group === undefined || !hasState(group) || isUnchecked(group))
    return null
  const shard = group.machine.shard!
  if (group.machine.applied < index || revision < shard.compactRevision || isAbsorbed(state, id)) return null
  if (!hasKeysOf(group, request) || isRefused(shard, request)) return null
  const read = readNow(shard, state.overlay, request.op, revision)
  if (read === null) return null
  state.operations.ranges++
  return read.reply
}

const isRefused = ({ guard, authFence }: Machine, { authority }: ClientRequest): boolean =>
  guard.corrupt || !passesFence(authFence, authority?.fence ?? null)

/** The only shard, if clients may see this node's replica of it. */
function servingShard(state: NodeState): Group | null {
  const { shards } = state.shards
  if (state.draining || shards.length !== 1 || inOracleMode(state)) return null
  const group = state.groups.get(shards[0]!.group)
  return group !== undefined && hasState(group) && !isUnchecked(group) && !hasReadNewer(group) ? group : null
}
