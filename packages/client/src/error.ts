import type { Outcome } from '@kvorum/model'

/** A stable error code, such as ERR_KV_LEASE_NOT_FOUND. */
export type KvorumErrorCode = `ERR_KV_${string}`

export interface KvorumErrorFacts {
  /** The gRPC status code of the response; null if the error originated in the client. */
  readonly grpcStatus?: number | null
  readonly retryable?: boolean
  /** Default: `notApplied`. */
  readonly outcome?: Outcome
  /** Shorthand for the outcome `unknown`. */
  readonly indeterminate?: boolean
  /** For ERR_KV_COMPACTED, the revision at which the history was compacted, if the server reports it. */
  readonly compactRevision?: number
  readonly cause?: unknown
}

/**
 * The error type of the client. An aborted call is the exception: it rejects with the signal's reason (see
 * `CallOptions.signal`). Check `code`, `retryable` and `indeterminate` rather than the message, which may change
 * between releases.
 */
export class KvorumError extends Error {
  override readonly name = 'KvorumError'
  readonly code: KvorumErrorCode
  /** The gRPC status code of the response; null if the error originated in the client. */
  readonly grpcStatus: number | null
  /** True if the same call may succeed later, and retrying it cannot apply a write twice. */
  readonly retryable: boolean
  /**
   * What happened to a failed write. `notApplied`: it had no effect and never will. `applied`: it took effect, and only
   * the response was lost. `unknown`: it may have taken effect, or may still do so shortly. Always `notApplied` for
   * reads.
   */
  readonly outcome: Outcome
  /** True if `outcome` is `applied` or `unknown`, so retrying the write could apply it twice. */
  readonly indeterminate: boolean
  /** For a watch that fails with ERR_KV_COMPACTED, the revision at which the history was compacted; otherwise null. */
  readonly compactRevision: number | null

  constructor(code: KvorumErrorCode, message: string, facts: KvorumErrorFacts = {}) {
    super(message, facts.cause === undefined ? {} : { cause: facts.cause })
    this.code = code
    this.grpcStatus = facts.grpcStatus ?? null
    this.retryable = facts.retryable ?? false
    this.outcome = facts.outcome ?? (facts.indeterminate === true ? 'unknown' : 'notApplied')
    this.indeterminate = this.outcome !== 'notApplied'
    this.compactRevision = facts.compactRevision ?? null
  }
}

/** `cause`: the failure of the embedded node that the client belongs to. */
export const closedError = (outcome: Outcome = 'notApplied', cause?: Error): KvorumError =>
  cause === undefined
    ? new KvorumError('ERR_KV_CLOSED', 'the client is closed', { outcome })
    : new KvorumError('ERR_KV_CLOSED', `the client is closed because its node failed: ${cause.message}`, {
        outcome,
        cause,
      })

export const isClosedError = (error: unknown): boolean =>
  error instanceof KvorumError && error.code === 'ERR_KV_CLOSED'

/** Corrects an error that says `notApplied` about a write that may have been applied. Returns any other unchanged. */
export function inDoubt(error: unknown): unknown {
  if (!(error instanceof KvorumError) || error.indeterminate) return error
  const text = `the write may have been applied before this error: ${error.message}`
  return new KvorumError(error.code, text, { grpcStatus: error.grpcStatus, outcome: 'unknown', cause: error })
}

export const invalid = (message: string): KvorumError => new KvorumError('ERR_KV_INVALID_ARGUMENT', message)

/** No server has seen the request, whatever it was. */
export const notConnected = (message: string, cause?: unknown): KvorumError =>
  new KvorumError('ERR_KV_NOT_CONNECTED', message, { retryable: true, cause })

export const isIndeterminate = (error: unknown): error is KvorumError =>
  error instanceof KvorumError && error.indeterminate
