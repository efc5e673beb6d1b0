import { isWrite, ok, refuse, type Result, type TxnOp, type TxnReply } from '@kvorum/model'
import { fetchAhead } from '../reads/fetchAhead.js'
import { type ReadReply, sourceOf } from '../reads/read.js'
import type { Reader } from '../reads/reader.js'
import type { Step } from '../rows/step.js'
import { checkPlan, leavesOf, openRun, planOp, runPlan } from './txn.js'

/** A transaction that only reads; all of it sees one revision. */
export function* readTxn(reader: Reader, op: TxnOp): Step<Result<ReadReply<TxnReply>>> {
  if (isWrite(op)) return refuse('malformed', { detail: 'a transaction that writes cannot be read' })
  const source = sourceOf(reader)
  const plan = yield* planOp(source, op)
  const run = openRun(source, plan, null, reader.responseBytesMax)
  const error = yield* checkPlan(run, () => false)
  if (error !== null) return { ok: false, error }
  const read = leavesOf(plan).flatMap(leaf => (leaf.op.kind === 'range' ? [leaf.op.range] : []))
  const reply = yield* fetchAhead(source.view, read, runPlan(run, plan))
  if (!reply.ok) return reply
  return ok({ revision: reader.revision, reply: reply.value as TxnReply })
}
