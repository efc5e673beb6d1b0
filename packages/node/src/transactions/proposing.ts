import { decodeShardCommand, isPrepare, prepareAbove } from '@kvorum/model'
import { commitProposed, prepareAfter } from '@kvorum/placement'
import type { Group, NodeState } from '../state/state.js'
import { noteEnd, notePrepare } from './borrowedLeases.js'
import { endProposed } from './lockOrder.js'
import { sharesLocks } from './sharedLocks.js'

/**
 * Commands of transactions on their way into the log of a shard that this node leads. What they mean for the revisions
 * that the leader gives or promises happens in the turn in which they are proposed.
 */
export function prepareForLog(state: NodeState, group: Group, command: Uint8Array): Uint8Array {
  const { revisions } = group
  if (revisions === null) return command
  if (isPrepare(command)) {
    notePrepare(state, group, command)
    return prepareAbove(command, prepareAfter(revisions), sharesLocks(state))
  }
  const decoded = decodeShardCommand(command)
  if (decoded.kind !== 'decide' && decoded.kind !== 'end') return command
  if (decoded.kind === 'end') noteEnd(state, group, decoded)
  endProposed(group, decoded.id)
  if (decoded.outcome.kind === 'commit') group.revisions = commitProposed(revisions, decoded.outcome.revision)
  return command
}
