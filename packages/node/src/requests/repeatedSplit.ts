import { decodeShardCommand, splitsShard } from '@kvorum/model'
import { isSplit } from '@kvorum/machine'
import { answerPlainly, type Call } from '../calls/calls.js'
import { termOf } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'

/**
 * Confirms a split that this replica has applied, without another log entry. The shard may be unable to commit one: its majority
 * may include a node that takes the left half's snapshot only once the map has the split.
 */
export function confirmsSplit(turn: Turn, group: Group, call: Call): boolean {
  const { request } = call
  const { shard } = group.machine
  if (request.kind !== 'write' || shard === null || !splitsShard(request.command)) return false
  const command = decodeShardCommand(request.command)
  if (command.kind !== 'split' || !isSplit(shard, command)) return false
  answerPlainly(turn, call, { revision: shard.revision, term: termOf(turn.state, group) }, { kind: 'done' })
  return true
}
