import { status as Status, type ServiceError } from '@grpc/grpc-js'
import { isError, type ErrorCode, type Outcome } from '@kvorum/model'
import { ERRORS, OUTCOME_HEADER } from '@kvorum/protocol'
import { KvorumError, notConnected, type KvorumErrorCode } from './error.js'

/** Whether a call can change anything. */
export type CallKind = 'read' | 'write'

/** 'leaseNotFound' becomes ERR_KV_LEASE_NOT_FOUND. */
export const codeOf = (code: ErrorCode): KvorumErrorCode =>
  `ERR_KV_${code.replace(/[A-Z]/g, letter => `_${letter}`).toUpperCase()}`

/** etcd's and our own refusals by the text they travel as; statuses alone do not tell them apart. */
const BY_TEXT: ReadonlyMap<string, ErrorCode> = new Map(
  Object.entries(ERRORS).map(([code, { text }]) => [text, code as ErrorCode]),
)
const DETAILED = Object.entries(ERRORS).filter(([, { detailed }]) => detailed)

function refusalOf(text: string): ErrorCode | null {
  const exact = BY_TEXT.get(text)
  if (exact !== undefined) return exact
  return (
    (DETAILED.find(([, error]) => text.startsWith(`${error.text}: `))?.[0] as ErrorCode | undefined) ?? null
  )
}

/** A server that answers with one of these has looked at the request and turned it down. */
const TURNED_DOWN: ReadonlySet<number> = new Set([
  Status.INVALID_ARGUMENT,
  Status.NOT_FOUND,
  Status.ALREADY_EXISTS,
  Status.PERMISSION_DENIED,
  Status.FAILED_PRECONDITION,
  Status.OUT_OF_RANGE,
  Status.UNIMPLEMENTED,
  Status.UNAUTHENTICATED,
])

/** Refusals under other statuses of which the same is known (not `noSpace`: etcd may apply the write that exceeds its quota)... */
const TURNED_DOWN_CODES: ReadonlySet<ErrorCode> = new Set([
  'learner',
  'quotaExceeded',
  'diskFull',
  'tooManyLeases',
  'tooManyRequests',
  'tooManyShards',
  'unhealthy',
])

/** ...and one that says under such a status that it does not know. */
const UNDECIDED_CODES: ReadonlySet<ErrorCode> = new Set(['sessionNotFound'])

/**
 * Said by gRPC libraries on a server's side of a request that they did not even hand on, kvorum's and etcd's, and by our own of
 * one that it did not send.
 */
const TOO_LARGE =
  /^(?:(?:grpc: )?received message larger than max|attempted to send message with a size larger)/i

/**
 * Our gRPC library says this of a response that it does not take, and a server with the same library of a request. The
 * server's refusal comes with headers; the library's own has none.
 */
const isResponseTooLarge = ({ details, metadata }: ServiceError): boolean =>
  details.startsWith('Received message larger than max') && metadata?.get('content-type').length === 0

/** Another attempt, or another server, may do better. */
const PASSING: ReadonlySet<number> = new Set([
  Status.UNAVAILABLE,
  Status.INTERNAL,
  Status.DEADLINE_EXCEEDED,
  Status.CANCELLED,
])

/**
 * Said by the gRPC library itself when it had no connection to put the request on, never by a server. The
 * tests hold the library to these texts.
 */
const NEVER_SENT = [
  /^No connection established/,
  /^Name resolution failed/,
  /^Failed to start HTTP\/2 stream/,
  /^Channel closed before call started/,
  // By RFC 9113, section 8.7, a server has done nothing with a stream that it refuses.
  /^Stream refused by server/,
  /^Deadline exceeded after .*waiting for (?:name resolution|metadata filters|LB pick)/i,
]

/** One place turns what the gRPC library reports into our error. */
export function classify(error: ServiceError, kind: CallKind): KvorumError {
  const { code: grpcStatus, details } = error
  if (NEVER_SENT.some(text => text.test(details))) return notConnected(details, error)
  if (isResponseTooLarge(error)) {
    // Only a call that has succeeded has a response.
    const outcome = kind === 'read' ? 'notApplied' : 'applied'
    return new KvorumError(codeOf('responseTooLarge'), details, { grpcStatus, outcome, cause: error })
  }
  const refusal = TOO_LARGE.test(details) ? 'requestTooLarge' : refusalOf(details)
  const outcome = kind === 'read' ? 'notApplied' : (toldOutcome(error) ?? likelyOutcome(grpcStatus, refusal))
  const code: KvorumErrorCode =
    refusal === null ? `ERR_KV_${Status[grpcStatus] ?? 'UNKNOWN'}` : codeOf(refusal)
  const retryable = isWorthRetrying(grpcStatus, refusal, kind) && outcome === 'notApplied'
  const message = refusal === 'responseTooLarge' && outcome === 'applied' ? RESPONSE_DROPPED : details
  return new KvorumError(code, message, { grpcStatus, outcome, retryable, cause: error })
}

/** The server's text advises reading in pages, which does not fit a write. */
const RESPONSE_DROPPED =
  'the response was too large to return, but the write was applied; next time, ask for fewer values with it'

function isWorthRetrying(grpcStatus: number, refusal: ErrorCode | null, kind: CallKind): boolean {
  if (refusal === 'tooManyRequests') return true
  // A membership change is refused until an operator starts or removes the member that is down.
  if (refusal === 'unhealthy' && kind === 'write') return false
  return PASSING.has(grpcStatus) && refusal !== 'tooOld'
}

/** A kvorum server says it beside the status. */
function toldOutcome({ metadata }: ServiceError): Outcome | null {
  const [told] = metadata?.get(OUTCOME_HEADER) ?? []
  return told === 'notApplied' || told === 'applied' || told === 'unknown' ? told : null
}

/** What status and text say by themselves, as those of etcd's servers have to. */
function likelyOutcome(grpcStatus: number, refusal: ErrorCode | null): Outcome {
  if (refusal === 'requestTooLarge') return 'notApplied'
  if (refusal !== null && UNDECIDED_CODES.has(refusal)) return 'unknown'
  const turnedDown = TURNED_DOWN.has(grpcStatus) || (refusal !== null && TURNED_DOWN_CODES.has(refusal))
  return turnedDown ? 'notApplied' : 'unknown'
}

export const isServiceError = (error: unknown): error is ServiceError =>
  isError(error) && 'code' in error && typeof error.code === 'number' && 'details' in error
