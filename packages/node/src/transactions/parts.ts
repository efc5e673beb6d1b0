import { assert, decodeWork, encodeReply, isOperation, type ClientRequest } from '@kvorum/model'
import { readPart } from '@kvorum/machine'
import { answerCall, finishCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { oracleTerm } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'
import { takeKeysView } from '../store/readView.js'
import { runTask } from '../store/tasks.js'

/** Answers for this shard's part of a transaction. The prepare is applied here, and nothing moves under its locks. */
export function serveTransactionRead(
  turn: Turn,
  group: Group,
  call: Call,
  request: Extract<ClientRequest, { kind: 'transactionRead' }>,
): void {
  const shard = shardOfGroup(group)
  if (shard === null || group.machine.installing) {
    awaitLeader(turn, group, call)
    return
  }
  const { branches, revision } = request
  const work = decodeWork(request.work)
  assert(isOperation(work), () => 'a transaction part without an operation has no answer')
  const { reader, view } = takeKeysView(turn, shard)
  runTask(turn, {
    group: group.id,
    view,
    step: readPart(reader, work.op, branches, revision),
    done: (later, read) => {
      const header = { revision, term: oracleTerm(later.state) }
      if (read.ok) answerCall(later, call, header, encodeReply({ kind: 'part', answers: read.value }))
      else finishCall(later, call, read)
    },
    failed: later => {
      if (!call.done) awaitLeader(later, group, call)
    },
    isOver: () => call.done,
    holdsLayers: false,
  })
}
