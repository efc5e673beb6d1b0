import {
  commandHeader,
  decodeReply,
  encodeShardCommand,
  encodeWork,
  equalBytes,
  isOfSession,
  isPoint,
  NO_HEADER,
  NO_LEASE,
  type ClientResult,
  type KeyRange,
  type SessionTag,
  type TxnOp,
} from '@kvorum/model'
import { isHome } from '@kvorum/machine'
import { descriptorOf, MERGES_FROM_LEVEL } from '@kvorum/placement'
import { failCall, type Call } from '../calls/calls.js'
import { hasKeysOf } from '../calls/routing.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { levelInUse, metaOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { takeAge } from './admission.js'
import { ask } from './asking.js'
import { answerAsKept, authorityOf } from './coordinate.js'
import { goOnLater } from './lending.js'

/**
 * Only the home of a session keeps the answer to a write over several shards. After a merge all its keys may be in one shard, which
 * would take it for a new write when it is sent again. So that shard's leader asks the home first.
 *
 * The question is a prepare with locks that are not the home's: it votes with the answer if it has one, and `moved` otherwise.
 * Neither changes anything, and every release that merges understands it.
 */
export function mustAskHome(state: NodeState, group: Group, call: Call): boolean {
  if (!maySpanShards(call)) return false
  const shard = shardOfGroup(group)
  if (shard === null || isHome(shard) || !mayHaveMerged(state, group)) return false
  return state.transactions.newToHome.get(call) !== shapeOf(group)
}

/** For a write that has waited in the leader's queue. Keys that the shard lacks now may be back by the time it is applied. */
export const mustAskAgain = (state: NodeState, group: Group, call: Call): boolean =>
  maySpanShards(call) && (!hasKeysOf(group, call.request) || mustAskHome(state, group, call))

const maySpanShards = ({ request }: Call): boolean =>
  request.kind === 'write' && isOfSession(request.command) && !isOneKey(request.ranges)

const isOneKey = (ranges: readonly KeyRange[]): boolean =>
  ranges.every((range, at) => isPoint(range) && (at === 0 || equalBytes(range.start, ranges[0]!.start)))

/** False only where the map is as new as the shard, and still has every group that there ever was. */
function mayHaveMerged(state: NodeState, group: Group): boolean {
  if (Math.max(levelInUse(state), state.levels.kept) < MERGES_FROM_LEVEL) return false
  const meta = metaOf(state)
  if (meta === null || meta.shards.shards.length + meta.operations.length < meta.nextGroup - 1) return true
  const mapped = descriptorOf(meta.shards, group.id)
  return mapped === undefined || mapped.epoch < group.machine.shard!.epoch
}

/** Changes with every split and merge. */
const shapeOf = ({ id, machine }: Group): string => `${id} ${machine.shard!.epoch}`

/** The call gets the home's answer, or is placed again. */
export function askHome(turn: Turn, group: Group, call: Call): void {
  const { state } = turn
  const { request } = call
  if (request.kind !== 'write') return
  const shape = shapeOf(group)
  const home = state.shards.shards[0]!.group
  const command = questionFor(state, call, commandHeader(request.command).session!, request.ranges)
  ask(turn, home, { kind: 'transaction', group: home, command }, (later, result) =>
    heard(later, call, shape, result),
  )
}

const NOTHING: TxnOp = { kind: 'txn', compares: [], success: [], failure: [] }

function questionFor(state: NodeState, call: Call, tag: SessionTag, locks: readonly KeyRange[]): Uint8Array {
  const { transactions: duty } = state
  const id = { coordinator: duty.coordinator, sequence: duty.nextSequence++ }
  const home = state.shards.shards[0]!.group
  const work = encodeWork({ kind: 'op', op: NOTHING, session: { tag, lease: NO_LEASE } })
  const prepare = {
    id,
    age: takeAge(state),
    primary: home,
    participants: [home],
    locks,
    work,
  }
  return encodeShardCommand(
    { kind: 'prepare', prepare, after: 0, endedBelow: 0 },
    { ...NO_HEADER, ...authorityOf(call) },
  )
}

/** A home that has absorbed the keys meanwhile does prepare it, and aborts it like any other orphan. */
function heard(turn: Turn, call: Call, shape: string, result: ClientResult): void {
  if (call.done) return
  const reply = result.ok ? decodeReply(result.value.body) : null
  const vote = reply?.kind === 'voted' ? reply.vote : null
  if (vote?.kind === 'answered') answerAsKept(turn, call, vote.reply)
  else if (vote?.kind === 'moved') {
    turn.state.transactions.newToHome.set(call, shape)
    turn.routing.push(call)
  } else if (!result.ok && result.error.code === 'authOutdated') failCall(turn, call, 'authOutdated')
  else goOnLater(turn, call)
}
