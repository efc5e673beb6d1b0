import {
  encodeReply,
  isPoint,
  META_GROUP,
  passesFence,
  refuse,
  type ClientRequest,
  type OpReply,
  type RangeOp,
  type Result,
  type Term,
  type TxnOp,
} from '@kvorum/model'
import {
  hasLine,
  keepingRows,
  readNow,
  readPage,
  readRange,
  readStored,
  readTxn,
  sortInSteps,
  type Machine,
  type Reader,
  type ReadReply,
  type Step,
} from '@kvorum/machine'
import { answerCall, answerPlainly, failCall, finishCall, type Call } from '../calls/calls.js'
import { awaitLeader, enterStage } from '../calls/stages.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { agedHeader, termOf } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'
import { takeKeysView } from '../store/readView.js'
import { runInMemory } from '../store/tasks.js'
import { countReads } from './operations.js'
import { canShareWalk, shareWalk } from './sharedWalks.js'
import { runStoreRead } from './storeReads.js'

/**
 * Answers from this node's own state, as it is now. Whether that is fresh enough the caller has seen to; `ageMs`: how long ago it
 * certainly was the newest.
 */
export function readLocally(turn: Turn, group: Group, call: Call, ageMs = 0): void {
  const shard = shardOfGroup(group)
  const { request } = call
  if (group.machine.installing || (shard === null && group.id !== META_GROUP)) {
    awaitLeader(turn, group, call)
    return
  }
  if (shard === null) {
    failCall(turn, call, 'internal')
    return
  }
  if (!passesFence(shard.authFence, request.authority?.fence ?? null)) {
    failCall(turn, call, 'authOutdated')
    return
  }
  if (shard.guard.corrupt) {
    failCall(turn, call, 'corrupt')
    return
  }
  const term = termOf(turn.state, group)
  if (request.kind === 'leaseList') {
    listLeases(turn, call, shard, term)
    return
  }
  if (request.kind !== 'read') {
    failCall(turn, call, 'internal')
    return
  }
  const { at } = request
  if (at !== undefined && at.revision < shard.compactRevision) {
    // The compaction came in between: the history that the read needs may be gone from here.
    const { compactRevision } = shard
    finishCall(turn, call, refuse('compacted', { compactRevision }))
    return
  }
  const { overlay, operations } = turn.state
  const { op } = request
  const known = op.kind === 'range' ? readNow(shard, overlay, op, at?.revision) : null
  if (known !== null) {
    operations.ranges++
    answerPlainly(turn, call, agedHeader(known.revision, term, ageMs), { kind: 'op', op: known.reply })
    return
  }
  enterStage(call, 'store', turn.now)
  const done = (later: Turn, result: Result<ReadReply<OpReply>>): void => {
    if (!result.ok) return finishCall(later, call, result)
    const { revision, reply } = result.value
    countReads(later.state.operations, reply)
    answerPlainly(later, call, agedHeader(revision, term, ageMs), { kind: 'op', op: reply })
  }
  const failed = (later: Turn): void => {
    if (!call.done) awaitLeader(later, group, call)
  }
  if (
    op.kind === 'range' &&
    request.pageBytes === undefined &&
    canShareWalk(op) &&
    !hasLine(shard, overlay, op, at?.revision)
  )
    return shareWalk(turn, shard, at?.revision, { call, op, done, failed })
  const { view, step } = readFromStore(turn, shard, request)
  runStoreRead(turn, call, { group: group.id, view, step, done, failed })
}

function listLeases(turn: Turn, call: Call, { leases, revision }: Machine, term: Term): void {
  runInMemory(turn, {
    step: sortInSteps([...leases.keys()], (a, b) => (a < b ? -1 : 1)),
    done: (later, ids) => answerCall(later, call, { revision, term }, encodeReply({ kind: 'leases', ids })),
    isOver: () => call.done,
  })
}

type ReadRequest = Extract<ClientRequest, { kind: 'read' }>

/** What has to be fetched, and through which view of the store; null: it needs none. */
function readFromStore(
  turn: Turn,
  shard: Machine,
  request: ReadRequest,
): { readonly view: number | null; readonly step: Step<Result<ReadReply<OpReply>>> } {
  const { overlay } = turn.state
  const { op, at, pageBytes } = request
  const stored =
    op.kind === 'range' && pageBytes === undefined ? readStored(shard, overlay, op, at?.revision) : null
  if (stored !== null) return { view: null, step: stored }
  const { reader, view } = takeKeysView(turn, shard, at?.revision)
  const step = readOp(reader, op, request)
  const isOneKey = op.kind === 'range' && isPoint(op.range)
  return { view, step: isOneKey ? keepingRows(overlay, shard.checksum, step) : step }
}

function readOp(
  reader: Reader,
  op: RangeOp | TxnOp,
  { pageBytes, countsAll }: Pick<ReadRequest, 'pageBytes' | 'countsAll'>,
): Step<Result<ReadReply<OpReply>>> {
  if (op.kind === 'txn') return readTxn(reader, op)
  if (pageBytes === undefined) return readRange(reader, op)
  return readPage(reader, op, { bytes: pageBytes, countsAll: countsAll === true })
}
