import { readNow, type Machine } from '@kvorum/machine'
import {
  passesFence,
  type ClientRequest,
  type GroupId,
  type Index,
  type RangeReply,
  type Revision,
} from '@kvorum/model'
import { hasKeysOf } from '../calls/routing.js'
import { isUnchecked } from '../state/checking.js'
import { hasState } from '../state/groupMachine.js'
import { isAbsorbed } from '../state/membership.js'
import type { NodeState } from '../state/state.js'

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

/** The shard is corrupt, or knows of newer rights than those that allowed the request. */
export const isRefused = ({ guard, authFence }: Machine, { authority }: ClientRequest): boolean =>
  guard.corrupt || !passesFence(authFence, authority?.fence ?? null)
