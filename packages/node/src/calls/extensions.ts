import { LIMITS, type ClientRequest } from '@kvorum/model'
import { hasState } from '../state/groupMachine.js'
import { leaderNode } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import type { Call } from './calls.js'

/** A call whose work takes long does not time out while that work goes on. It is looked at again after this time. */
export const EXTENSION_MS = 1_000

export function isStillWorking(turn: Turn, call: Call): boolean {
  const group = call.group === null ? undefined : turn.state.groups.get(call.group)
  return (
    isBeingApplied(turn, group, call) || isAppliedSoon(turn, group, call) || isCompacting(turn, group, call)
  )
}

/**
 * A long command that is committed and under way will be answered: giving up on it now would only lose the answer.
 * When it has been worked out it waits for a majority, like any write, and not for ever.
 */
function isBeingApplied(turn: Turn, group: Group | undefined, call: Call): boolean {
  const current = group?.applying.batch[group.applying.at]
  const hidden = group?.applying.hidden ?? null
  if (hidden !== null && hidden.worked !== null && turn.now - hidden.workedAt > EXTENSION_MS) return false
  return current !== undefined && group?.proposals.get(current.entry.index)?.call === call
}

/** Its entry is in the batch that is being applied, and that batch is making progress. */
const isAppliedSoon = ({ now }: Turn, group: Group | undefined, call: Call): boolean =>
  call.stage === 'apply' &&
  group !== undefined &&
  group.applying.batch.some(({ entry }) => group.proposals.get(entry.index)?.call === call) &&
  now - group.applying.since < EXTENSION_MS

export const isPhysicalCompaction = (request: ClientRequest): boolean =>
  request.kind === 'compact' && request.physical

/** Its parts, and the leader that it was forwarded to, time out by themselves if their work does not go on. */
function isCompacting(turn: Turn, group: Group | undefined, call: Call): boolean {
  if (!isPhysicalCompaction(call.request) || turn.now - call.arrived > LIMITS.compactionMsMax) return false
  if (call.forward !== null || call.parts.some(({ done }) => !done)) return true
  if (group === undefined || !hasState(group) || leaderNode(group) === null) return false
  return group.compacting.waiting.some(waiting => waiting.call === call)
}
