import { readNow } from '@kvorum/machine'
import { ok, plainAnswer, type ClientRequest, type ClientResult } from '@kvorum/model'
import { hasKeysOf } from '../calls/routing.js'
import { isUnchecked } from '../state/checking.js'
import { hasState } from '../state/groupMachine.js'
import { keepTerm, noteTold, termOf } from '../state/headers.js'
import { inOracleMode } from '../state/membership.js'
import type { Group, NodeState } from '../state/state.js'
import { isRefused } from './readResolved.js'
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
  if (shard.revision < state.seen.told || isRefused(shard, request)) return null
  const read = readNow(shard, state.overlay, op)
  if (read === null) return null
  state.operations.ranges++
  noteTold(state, read.revision)
  const header = keepTerm(state, { revision: read.revision, term: termOf(state, group) })
  return ok(plainAnswer(header, { kind: 'op', op: read.reply }))
}

/** The only shard, if clients may see this node's replica of it. */
function servingShard(state: NodeState): Group | null {
  const { shards } = state.shards
  if (state.draining || shards.length !== 1 || inOracleMode(state)) return null
  const group = state.groups.get(shards[0]!.group)
  return group !== undefined && hasState(group) && !isUnchecked(group) && !hasReadNewer(group) ? group : null
}
