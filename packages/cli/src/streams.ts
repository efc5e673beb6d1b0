import { setTimeout as sleep } from 'node:timers/promises'
import {
  KvorumError,
  sleep as sleepOn,
  systemClock,
  type RawRequest,
  type RawResponse,
  type RawStream,
} from '@kvorum/client'
import type { LeaseId } from '@kvorum/model'
import type { Init, pb, RpcName } from '@kvorum/protocol'
import type { WatchControl } from './connection.js'
import { firstToAnswer } from './firstToAnswer.js'

/** Opens streams; a RawClient, or a fake of one. */
export interface StreamSource {
  /** How many servers take turns with the streams. Default: 1. */
  readonly servers?: number
  stream<Name extends RpcName>(name: Name): Promise<RawStream<RawRequest<Name>, RawResponse<Name>>>
}

const RETRY_MS = 250
/** The watch id in the answer to a progress request, which is meant for all watches of the stream. */
const ALL_WATCHES = -1n
/** A token that is refused so often in a row has not merely expired. */
const NEW_TOKENS_MAX = 10

/**
 * A watch that outlives the servers it is on: it goes on after the last revision that it has shown or that was reported as
 * progress, and drops what it has shown already. Ends after a cancellation; rejects when no server can be reached.
 */
export async function* watchResponses(
  source: StreamSource,
  request: Init<pb.WatchCreateRequest>,
  control: WatchControl = { askProgress: null },
): AsyncGenerator<pb.WatchResponse, void, undefined> {
  let next = request.start_revision ?? 0
  let quietUntil = 0
  let newTokens = 0
  for (;;) {
    try {
      const stream = await source.stream('etcdserverpb.Watch/Watch')
      const start = quietUntil > 0 ? Math.max(next, quietUntil + 1) : next
      // Without progress, a quiet watch would resume from its last event, which may have been compacted long ago.
      stream.send({ create_request: { ...request, start_revision: start, progress_notify: true } })
      control.askProgress = () => stream.send({ progress_request: {} })
      for await (const response of stream) {
        // An open watch does not use its token, so that has often expired by the time it needs another stream.
        if (response.canceled && stream.renewsToken(response.cancel_reason) && ++newTokens <= NEW_TOKENS_MAX)
          break
        if (response.created && !response.canceled) {
          next ||= (response.header?.revision ?? 0) + 1
          newTokens = 0
        } else if (isPeriodicProgress(response)) {
          quietUntil = Math.max(quietUntil, response.header?.revision ?? 0)
          if (request.progress_notify === true) yield response
        } else {
          if (response.events.length > 0) quietUntil = 0
          const fresh = newerThan(response, next)
          if (fresh !== null) yield fresh
          if (response.canceled) return
          next = Math.max(next, (response.events.at(-1)?.kv?.mod_revision ?? -1) + 1)
        }
      }
    } catch (error) {
      if (!isLostServer(error)) throw error
    } finally {
      control.askProgress = null
    }
    await sleep(RETRY_MS)
  }
}

/**
 * Servers send this only to a watch that has caught up. The answer to a progress request is no such promise: older etcds
 * send it before the events that are still to come.
 */
export const isPeriodicProgress = ({ events, canceled, watch_id: id }: pb.WatchResponse): boolean =>
  events.length === 0 && !canceled && id !== ALL_WATCHES

const isRetryable = (error: unknown): error is KvorumError => error instanceof KvorumError && error.retryable

/** Nobody to connect to at all is worth telling; a server that went away under a stream is not. */
const isLostServer = (error: unknown): boolean => isRetryable(error) && error.code !== 'ERR_KV_NOT_CONNECTED'

function newerThan(response: pb.WatchResponse, next: number): pb.WatchResponse | null {
  if (response.events.length === 0) return response
  const events = response.events.filter(event => (event.kv?.mod_revision ?? 0) >= next)
  return events.length === 0 ? null : { ...response, events }
}

export interface Clock {
  /** Milliseconds that never go back. */
  readonly now: () => number
  readonly sleep: (ms: number) => Promise<void>
  /** Returns the function that cancels it. */
  readonly timer: (ms: number, callback: () => void) => () => void
}

/** Node's own timers go off at once if they are given more than 24 days. */
const REAL_CLOCK: Clock = {
  now: () => systemClock.now(),
  sleep: ms => sleepOn(systemClock, ms),
  timer: (ms, callback) => systemClock.timer(ms, callback),
}

/** How long a renewal may take before another server is asked, so that there is time left for that. */
const patienceFor = ({ TTL }: pb.LeaseKeepAliveResponse): number => Math.max((TTL * 1000) / 3, 1000)

/**
 * Renewals of one lease, the first at once; ends when the lease is gone (its response has TTL 0). After a lost server or leader
 * it tries again: for `firstMs` before the first renewal, and later for as long as the last renewal lasts.
 */
export async function* keepAliveResponses(
  source: StreamSource,
  lease: LeaseId,
  firstMs: number,
  clock: Clock = REAL_CLOCK,
): AsyncGenerator<pb.LeaseKeepAliveResponse, void, undefined> {
  let deadline = clock.now() + firstMs
  // 0 only says that the first renewal is not retried.
  let patienceMs = firstMs > 0 ? firstMs : Infinity
  let mayRetry = isLostServer
  let renewals = firstMs > 0 ? renewalsAtAnyServer : renewalsAtOneServer
  for (;;) {
    try {
      for await (const response of renewals(source, lease, patienceMs, clock)) {
        renewals = renewalsAtOneServer
        patienceMs = patienceFor(response)
        deadline = clock.now() + response.TTL * 1000
        mayRetry = isRetryable
        yield response
      }
      return
    } catch (error) {
      if (!mayRetry(error) || clock.now() >= deadline) throw error
    }
    await clock.sleep(RETRY_MS)
  }
}

/** The TTL is not known yet and may be short, so a silent server must not use up all the time. */
function renewalsAtAnyServer(
  source: StreamSource,
  lease: LeaseId,
  patienceMs: number,
  clock: Clock,
): AsyncGenerator<pb.LeaseKeepAliveResponse, void, undefined> {
  const { servers = 1 } = source
  // Twice round, because other calls, such as the one for a token, use up turns too.
  const times = servers > 1 ? 2 * servers : 1
  const deadline = clock.now() + patienceMs
  return firstToAnswer(
    signal => renewalsAtOneServer(source, lease, Math.max(deadline - clock.now(), 0), clock, signal),
    {
      times,
      timer: callback => clock.timer(patienceMs / times, callback),
      isRetryable,
    },
  )
}

async function* renewalsAtOneServer(
  source: StreamSource,
  lease: LeaseId,
  patienceMs: number,
  clock: Clock,
  signal?: AbortSignal,
): AsyncGenerator<pb.LeaseKeepAliveResponse, void, undefined> {
  const stream = await source.stream('etcdserverpb.Lease/LeaseKeepAlive')
  if (signal?.aborted === true) return stream.cancel()
  signal?.addEventListener('abort', () => stream.cancel())
  let isLate = false
  const renew = (withinMs: number): (() => void) => {
    stream.send({ ID: lease })
    return clock.timer(withinMs, () => {
      isLate = true
      stream.cancel()
    })
  }
  let answered = renew(patienceMs)
  try {
    for await (const response of stream) {
      answered()
      yield response
      if (response.TTL <= 0) return
      await clock.sleep((response.TTL * 1000) / 3)
      answered = renew(patienceFor(response))
    }
  } catch (error) {
    if (!isLate) throw error
  } finally {
    answered()
  }
  const reason = isLate ? 'did not answer the renewal in time' : 'closed the keep-alive stream'
  throw new KvorumError('ERR_KV_UNAVAILABLE', `the server ${reason}`, { retryable: true })
}

/** A range in pieces of one revision; the last one has the header and the count. */
export async function* rangePieces(
  source: StreamSource,
  request: Init<pb.RangeRequest>,
): AsyncGenerator<pb.RangeResponse, void, undefined> {
  for await (const { range_response: piece } of download(source, 'etcdserverpb.KV/RangeStream', request))
    if (piece !== null) yield piece
}

/** One snapshot of one server; it does not go on elsewhere when that is lost. */
export const snapshotResponses = (
  source: StreamSource,
): AsyncGenerator<pb.SnapshotResponse, void, undefined> =>
  download(source, 'etcdserverpb.Maintenance/Snapshot', {})

/** A file for a backup, or the rest of one. */
export const pastResponses = (
  source: StreamSource,
  request: Init<pb.FetchRequest>,
): AsyncGenerator<pb.FetchResponse, void, undefined> => download(source, 'kvorum.v1.Past/Fetch', request)

/** These are only retryable if the client will log in again for its next stream. */
const TOKEN_REFUSED: ReadonlySet<string> = new Set([
  'ERR_KV_AUTH_TOKEN_INVALID',
  'ERR_KV_AUTH_REVISION_OLD',
  'ERR_KV_USER_NAME_EMPTY',
])

/** The responses to one request. It is sent again if its token has expired, as that of an idle shell does. */
async function* download<Name extends RpcName>(
  source: StreamSource,
  name: Name,
  request: RawRequest<Name>,
): AsyncGenerator<RawResponse<Name>, void, undefined> {
  for (let mayRetry = true; ; mayRetry = false) {
    const stream = await source.stream(name)
    stream.send(request)
    stream.halfClose()
    try {
      for await (const response of stream) {
        mayRetry = false
        yield response
      }
      return
    } catch (error) {
      if (!mayRetry || !isRetryable(error) || !TOKEN_REFUSED.has(error.code)) throw error
    }
  }
}
