import { performance } from 'node:perf_hooks'
import {
  createStageTimes,
  isError,
  MalformedError,
  ok,
  refuse,
  STAGES,
  type KvError,
  type Result,
  type StageTimes,
} from '@kvorum/model'
import { errorFor } from '@kvorum/protocol'
import type { Call, CallMeta } from '../rpc/handler.js'
import type { AnyHandler, AnyUnary } from '../rpc/registry.js'
import { audited } from './audited.js'
import type { Edge } from './edge.js'
import { handleGuarded } from './guard.js'
import { refusedByLearner } from './learner.js'
import { isReadOnly } from './readOnly.js'

/**
 * One unary call, from bytes to bytes, the same for gRPC and the gateway:
 *
 *   count -> admit -> decode -> handle -> encode -> count, log if slow
 *
 * Never rejects. What a handler throws is a broken invariant of ours: it is logged and answered as internal.
 */
export async function runUnary<Encoded>(
  edge: Edge,
  rpc: AnyUnary,
  call: Call,
  wire: Wire<Encoded>,
): Promise<Result<Encoded>> {
  const rooms = beginUnary(edge, rpc)
  const result = admit(edge, rpc, call.meta) ?? (await handleUnary(edge, rpc, call, wire, rooms))
  endUnary(edge, rpc, call.meta, rooms, result.ok ? null : result.error)
  return result
}

export function beginUnary(edge: Edge, rpc: AnyUnary): Rooms {
  const begun = performance.now()
  edge.metrics.calls.started(rpc.labels)
  edge.state.pending++
  return { begun, decoded: begun, answered: begun, stages: null, readsOnly: false }
}

/** When a call left a room, in milliseconds of the process' clock. */
export interface Rooms {
  readonly begun: number
  decoded: number
  answered: number
  /** In the node, for how long; null: it was not asked. */
  stages: StageTimes | null
  /** The call is a transaction that only reads. */
  readsOnly: boolean
}

/** How a transport writes requests and responses. `decode` throws MalformedError. */
export interface Wire<Encoded> {
  readonly decode: () => Result<unknown>
  readonly encode: (response: unknown) => Encoded
}

const OVERLOADED: Refusal = refuse('tooManyRequests')
const OVERLOADED_CODE = errorFor(OVERLOADED.error).grpcName

/** Leases, locks, watches and operators get through an overload. */
const SHED_SERVICE = 'etcdserverpb.KV'

export function admit(edge: Edge, { labels }: AnyHandler, meta: CallMeta): Refusal | null {
  const { state, limits, leader } = edge
  if (state.stopping) return refuse('stopped')
  if (inProgress(edge) > limits.pendingRequestsMax) return OVERLOADED
  if (isShed(edge, labels, inProgress(edge))) return OVERLOADED
  if (meta.clientVersion !== '' && !isVersionText(meta.clientVersion))
    return refuse('invalidClientApiVersion')
  if (meta.requireLeader && !leader.known()) return refuse('noLeader')
  edge.metrics.calls.admitted(labels, meta.clientVersion)
  return null
}

/** Queued large reads and logins have limits of their own, and do not keep small requests out. */
const inProgress = ({ state, reads, auth }: Edge): number =>
  state.pending - reads.queued - auth.loginQueue.waiting

const isShed = ({ state }: Edge, { service }: AnyHandler['labels'], pending: number): boolean =>
  service === SHED_SERVICE && state.overload?.admits(pending) === false

/** Refuses and counts a call that `admit` would not let in for overload, before its request has been read. */
export function shedUnary(edge: Edge, { labels }: AnyUnary): KvError | null {
  if (!isShed(edge, labels, inProgress(edge) + 1)) return null
  edge.metrics.calls.started(labels)
  edge.metrics.calls.handled(labels, OVERLOADED_CODE, 0)
  return OVERLOADED.error
}

type Refusal = { readonly ok: false; readonly error: KvError }

/** Printable ASCII: what a header can carry without harm to a log or a metric. */
const isVersionText = (text: string): boolean => /^[\x20-\x7e]{1,64}$/.test(text)

/** From the request to the answer, through all rings. */
export async function handleUnary<Encoded>(
  edge: Edge,
  rpc: AnyUnary,
  { meta, signal, recipient }: Call,
  wire: Wire<Encoded>,
  rooms: Rooms,
): Promise<Result<Encoded>> {
  rooms.stages ??= createStageTimes()
  const call = { meta, signal, stages: rooms.stages, recipient }
  try {
    const request = wire.decode()
    rooms.decoded = rooms.answered = performance.now()
    if (!request.ok) return request
    rooms.readsOnly = isReadOnly(rpc.name, request.value)
    const refusal = refusedByLearner(edge, rpc.name, request.value)
    if (refusal !== null) return refusal
    const response = await audited(edge, rpc, request.value, call, () =>
      handleGuarded(edge, rpc, request.value, call),
    )
    rooms.answered = performance.now()
    return response.ok ? encoded(wire, response.value) : response
  } catch (error) {
    return failure(edge, rpc.name, error)
  }
}

function encoded<Encoded>(wire: Wire<Encoded>, response: unknown): Result<Encoded> {
  try {
    return ok(wire.encode(response))
  } catch (error) {
    if (!isTooLong(error)) throw error
    return refuse('responseTooLarge', { outcome: 'applied' })
  }
}

/** A message in JSON is one string, and V8 limits the length of strings. */
export const isTooLong = (error: unknown): boolean =>
  error instanceof RangeError && error.message === 'Invalid string length'

/** The one place where something caught becomes one of our errors. */
export function failure(edge: Edge, rpc: string, error: unknown): { ok: false; error: KvError } {
  if (error instanceof MalformedError) return refuse('malformed', { detail: error.message })
  edge.logger.error({ rpc, error: isError(error) ? error.stack : String(error) }, 'a handler failed')
  return refuse('internal', { outcome: 'unknown' })
}

export function endUnary(
  edge: Edge,
  rpc: AnyUnary,
  meta: CallMeta,
  { begun, decoded, answered, stages, readsOnly }: Readonly<Rooms>,
  error: KvError | null,
): void {
  edge.state.pending--
  const ended = performance.now()
  const took = ended - begun
  const code = error === null ? 'OK' : errorFor(error).grpcName
  edge.metrics.calls.handled(rpc.labels, code, took / 1000, readsOnly)
  if (stages !== null) edge.metrics.calls.stages(stages)
  edge.metrics.calls.message(rpc.labels, 'received')
  if (error === null) edge.metrics.calls.message(rpc.labels, 'sent')
  if (rpc.labels.service === SHED_SERVICE) noticeOverload(edge, error, took, ended)
  if (took < edge.limits.slowRequestMs || rpc.waits === true) return
  edge.metrics.calls.slow(rpc.labels)
  if (!mayLogSlow(edge, ended)) return
  logSlow(edge, {
    rpc: rpc.name,
    tookMs: Math.round(took),
    // In the edge, in the node, and in the edge again.
    decodeMs: Math.round(decoded - begun),
    nodeMs: Math.round(answered - decoded),
    stagesMs: shownStages(stages),
    encodeMs: Math.round(ended - answered),
    code,
    remote: meta.remote,
  })
}

function noticeOverload(edge: Edge, error: KvError | null, took: number, now: number): void {
  const { overload } = edge.state
  const pending = inProgress(edge)
  if (error !== null) overload?.failed(error.code, now)
  else if (overload?.succeeded(took, pending, now) === true)
    edge.logger.warn(
      { pending, tookMs: Math.round(took) },
      'This member is overloaded, and refuses some reads and writes',
    )
}

/** Those that took a millisecond or more. */
const shownStages = (times: StageTimes | null): Partial<StageTimes> =>
  times === null
    ? {}
    : Object.fromEntries(
        STAGES.map(stage => [stage, Math.round(times[stage])] as const).filter(([, ms]) => ms > 0),
      )

/** An overloaded server has thousands of slow requests: one line a second says how many were not told. */
const SLOW_LOG_EVERY_MS = 1000

function mayLogSlow({ state: { slowLog } }: Edge, now: number): boolean {
  if (now < slowLog.quietUntil) {
    slowLog.unsaid++
    return false
  }
  slowLog.quietUntil = now + SLOW_LOG_EVERY_MS
  return true
}

function logSlow({ state: { slowLog }, logger }: Edge, facts: object): void {
  logger.warn({ ...facts, othersSinceLast: slowLog.unsaid }, 'a request took too long')
  slowLog.unsaid = 0
}
