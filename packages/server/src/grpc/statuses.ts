import type { Status } from '@kvorum/grpc'
import type { ErrorCode, KvError, Outcome } from '@kvorum/model'
import { errorFor, OUTCOME_HEADER } from '@kvorum/protocol'

export function statusOf(error: KvError): Status {
  const { grpc, message } = errorFor(error)
  return { code: grpc, details: message }
}

/** An overloaded member refuses thousands of calls alike, and the transport encodes each object only once. */
const known = new Map<ErrorCode, { [Each in Outcome]?: Status }>()

/** Beside the status, which cannot tell it: whether the refused write has had an effect. */
export function statusWithOutcome(error: KvError): Status {
  if (error.detail !== undefined) return withOutcome(error)
  let byOutcome = known.get(error.code)
  if (byOutcome === undefined) known.set(error.code, (byOutcome = {}))
  return (byOutcome[error.outcome] ??= withOutcome(error))
}

const withOutcome = (error: KvError): Status => ({
  ...statusOf(error),
  metadata: [[OUTCOME_HEADER, error.outcome]],
})
