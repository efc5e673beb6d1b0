import { decodeShardCommand, isPrepare, prepareAbove } from '@kvorum/model'
import { commitProposed, prepareAfter } from '@kvorum/placement'
import type { Group } from '../state/state.js'
import { endProposed } from './lockOrder.js'

/**
 * Commands of transactions on their way into the log of a shard that this node leads. What they mean for the revisions
 * that the leader gives or promises happens in the turn in which they are proposed.
 */
export function prepareForLog(group: Group, command: Uint8Array): Uint8Array {
  const { revisions } = group
  if (revisions === null) return command
  if (isPrepare(command)) return prepareAbove(command, prepareAfter(revisions))
  const decoded = decodeShardCommand(command)
  if (decoded.kind !== 'decide' && decoded.kind !== 'end') return command
  endProposed(group, decoded.id)
  if (decoded.outcome.kind === 'commit') group.revisions = commitProposed(revisions, decoded.outcome.revision)
  return command
}
