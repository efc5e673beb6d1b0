import {
  encodeShardCommand,
  META_GROUP,
  type ClientRequest,
  type ClientResult,
  type ErrorCode,
  type GroupId,
} from '@kvorum/model'
import type { MetaCommand, ShardOperation } from '@kvorum/placement'
import { openCall, type Call } from '../calls/calls.js'
import { leads, metaOf } from '../state/membership.js'
import { note, type NodeState, type Turn } from '../state/state.js'
import { appliedFence } from '../transactions/fencing.js'

/**
 * The meta group's leader carries out what is pending on shards: it sends each to the leader of its shard, and when the
 * shard's log has it, says so in the meta group's log. All of it may be done twice, so whoever leads next begins where
 * the log stands.
 */
export interface UnderWay {
  /** Null: not sent yet. */
  call: Call | null
  /**
   * The shard must hold this fence before it is split. An earlier leader may still acknowledge that change of rights, and it
   * knows nothing of the right half.
   */
  readonly neededFence: number
  /** What came of it; null: nothing yet. */
  outcome: 'done' | 'impossible' | null
  /** The shard held this fence and then refused the split for the time being, so the right half will inherit it. */
  inheritedFence: number
}

export function driveShardOperations(turn: Turn, propose: (turn: Turn, command: MetaCommand) => void): void {
  const { state } = turn
  const meta = state.groups.get(META_GROUP)
  const operations = meta?.machine.meta?.operations ?? []
  if (meta === undefined || !leads(meta) || operations.length === 0) {
    if (state.operating.size > 0) state.operating.clear()
    return
  }
  for (const operation of operations) drive(turn, operation, propose)
}

function drive(
  turn: Turn,
  operation: ShardOperation,
  propose: (turn: Turn, command: MetaCommand) => void,
): void {
  const { state } = turn
  const { right } = operation
  const underWay = state.operating.get(right) ?? begin(state, right)
  if (underWay.outcome === 'done') propose(turn, { kind: 'finishSplit', right })
  else if (underWay.outcome === 'impossible') propose(turn, { kind: 'abandonSplit', right })
  else if (maySend(state, operation, underWay)) send(turn, operation, underWay)
}

function begin(state: NodeState, right: GroupId): UnderWay {
  const neededFence = metaOf(state)?.auth.fence ?? 0
  const underWay: UnderWay = { call: null, neededFence, outcome: null, inheritedFence: 0 }
  state.operating.set(right, underWay)
  return underWay
}

const maySend = (state: NodeState, { group }: ShardOperation, { call, neededFence }: UnderWay): boolean =>
  call === null ? appliedFence(state, group) >= neededFence : call.done

function send(turn: Turn, operation: ShardOperation, underWay: UnderWay): void {
  const { state } = turn
  const { right } = operation
  const due = turn.now + state.options.electionTimeoutMs * 2
  const fence = state.authFences.applied.get(operation.group) ?? 0
  const done = (later: Turn, result: ClientResult): void =>
    operationEnded(later, right, result.ok ? null : result.error.code, fence)
  const call = openCall(turn, { kind: 'own', done }, requestOf(operation), due)
  if (call === null) return
  underWay.call = call
  call.group = operation.group
  turn.routing.push(call)
}

const requestOf = ({ at, right, epoch }: ShardOperation): ClientRequest => ({
  kind: 'write',
  ranges: [],
  command: encodeShardCommand({ kind: 'split', at, right, epoch }),
})

/** The shard's leader has answered. What it cannot do now is tried again. */
function operationEnded(turn: Turn, right: GroupId, refused: ErrorCode | null, fenceBefore: number): void {
  const { state } = turn
  const underWay = state.operating.get(right)
  if (underWay === undefined) return
  if (refused === null) underWay.outcome = 'done'
  else if (refused === 'shardBusy') underWay.inheritedFence = fenceBefore
  else if (refused === 'splitKeyInvalid') {
    underWay.outcome = 'impossible'
    note(turn, 'warn', 'A shard cannot be split at the requested key', { right })
  }
  state.duties.due = turn.now
}
