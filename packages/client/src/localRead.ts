import type { Init, pb } from '@kvorum/protocol'
import { METHODS } from './method.js'

/** A read that one server may answer by itself, and the same as one for which it needs a majority. */
export interface LocalRead<Request> {
  readonly local: Request
  /** One server may answer it if it knows by itself that its copy is new enough; those that know nothing of that ask a majority. */
  readonly aged: Request
  /** The same of a copy that is as good as the newest. */
  readonly renewed: Request
  readonly current: Request
}

/** Null: it is none. With `maxAgeMs` a range is one, whatever it says itself. */
export function localReadOf<Request>(
  path: string,
  request: Request,
  maxAgeMs: number | undefined,
): LocalRead<Request> | null {
  const range = request as Init<pb.RangeRequest>
  if (path === METHODS.range.path && (range.serializable === true || maxAgeMs !== undefined)) {
    const max_age_ms = Math.floor(Math.min(maxAgeMs ?? 0, Number.MAX_SAFE_INTEGER))
    const current = { ...request, serializable: false }
    return {
      local: { ...request, serializable: true, max_age_ms },
      aged: { ...current, max_age_ms },
      renewed: { ...current, max_age_ms: 1 },
      current,
    }
  }
  if (path !== METHODS.txn.path) return null
  const txn = request as Init<pb.TxnRequest>
  if (!isLocal(txn)) return null
  const current = currentTxn(txn) as Request
  return { local: request, aged: current, renewed: current, current }
}

/** A transaction without operations has nothing that could ask for more than one server knows: its answer proves nothing. */
export const isIdle = (path: string, request: unknown): boolean =>
  path === METHODS.txn.path && operationsOf(request as Init<pb.TxnRequest>).length === 0

const operationsOf = ({ success = [], failure = [] }: Init<pb.TxnRequest>): readonly Init<pb.RequestOp>[] => [
  ...success,
  ...failure,
]

const readsOf = (txn: Init<pb.TxnRequest>): readonly Init<pb.RequestOp>[] =>
  operationsOf(txn).flatMap(operation =>
    operation.request_txn ? readsOf(operation.request_txn) : [operation],
  )

/** As kvorum's servers decide it: by the ranges at every depth. */
function isLocal(txn: Init<pb.TxnRequest>): boolean {
  const reads = readsOf(txn)
  return reads.length > 0 && reads.every(({ request_range }) => request_range?.serializable === true)
}

const currentTxn = (txn: Init<pb.TxnRequest>): Init<pb.TxnRequest> => ({
  ...txn,
  success: txn.success?.map(currentOperation) ?? [],
  failure: txn.failure?.map(currentOperation) ?? [],
})

const currentOperation = ({ request_range, request_txn }: Init<pb.RequestOp>): Init<pb.RequestOp> =>
  request_txn
    ? { request_txn: currentTxn(request_txn) }
    : { request_range: { ...request_range, serializable: false } }
