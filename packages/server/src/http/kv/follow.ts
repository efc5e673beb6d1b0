import {
  LIMITS,
  ok,
  refuse,
  watchResponseBytes,
  type ErrorCode,
  type KeyRange,
  type KvError,
  type Result,
  type Revision,
  type WatchRequest,
  type WatchResponse,
} from '@kvorum/model'
import { ERRORS } from '@kvorum/protocol'
import type { Edge } from '../../edge/edge.js'
import type { StreamWire } from '../../edge/stream.js'
import { streamOpener } from '../../edge/traced.js'
import type { CallMeta, StreamIn, StreamOut } from '../../rpc/handler.js'
import { REGISTRY, type AnyStream } from '../../rpc/registry.js'
import { callerOf } from '../gateway.js'
import type { Exchange } from './operation.js'
import { rangeFields } from './reads.js'

type Events = Extract<WatchResponse, { kind: 'events' }>['events']

/** Hears what happens to some keys. */
export interface Follower {
  /** From now on it hears of everything. */
  readonly begun: () => void
  /** Whole revisions. `taken` is to be called when there is room for more. */
  readonly events: (events: Events, taken: () => void) => void
  /** The answer to `ask`: it has heard of everything up to this revision. */
  readonly told: (revision: Revision) => void
  /** Nothing follows. */
  readonly ended: (error: KvError) => void
}

/**
 * Follows what happens to the keys after a revision, until `signal` aborts. What is returned asks how far it is.
 */
export function follow(
  { edge, request }: Exchange,
  meta: CallMeta,
  { range, after }: Stretch,
  follower: Follower,
  signal: AbortSignal,
): () => void {
  const wire: StreamWire = {
    meta,
    decode: input => input,
    write: (response, taken) => tell(follower, response as WatchResponse, taken),
    end: error => follower.ended(error ?? refuse('stopped').error),
    flow: () => {},
  }
  const stream = streamOpener(edge, callerOf)(edge, FOLLOW, wire, request)
  const ask = (message: WatchRequest): void => stream.receive(message)
  ask({ kind: 'create', create: { ...CREATE, range, startRevision: after + 1 } })
  if (signal.aborted) stream.cancelled()
  else signal.addEventListener('abort', stream.cancelled, { once: true })
  return () => ask({ kind: 'progress' })
}

/** What is followed, and from where. */
export interface Stretch {
  readonly range: KeyRange
  readonly after: Revision
}

const CREATE = {
  progressNotify: false,
  noPut: false,
  noDelete: false,
  prevKv: false,
  watchId: 0,
  fragment: false,
}

function tell(follower: Follower, response: WatchResponse, taken: () => void): void {
  if (response.kind === 'events') return follower.events(response.events, taken)
  taken()
  if (response.kind === 'created') follower.begun()
  if (response.kind === 'progress') follower.told(response.header.revision)
}

/** The Watch call with the node's own answers, which name their refusals. */
const FOLLOW: AnyStream = {
  ...(REGISTRY.find(rpc => rpc.name === 'etcdserverpb.Watch/Watch') as AnyStream),
  open: openWatch,
}

function openWatch(edge: Edge, out: StreamOut<unknown>): StreamIn<unknown> {
  let waiting = 0
  const stream = edge.node.openWatch(response => {
    if (response.kind === 'refused' || response.kind === 'canceled') return out.end(whyEnded(response))
    if (waiting > LIMITS.watchQueueBytesMax) return out.end(refuse('tooManyRequests').error)
    const bytes = watchResponseBytes(response)
    waiting += bytes
    out.send(response, () => {
      waiting -= bytes
      stream.consumed(bytes)
    })
  })
  return {
    receive: request => stream.send(request as WatchRequest),
    halfClosed: () => {},
    closed: () => stream.close(),
  }
}

function whyEnded(response: Extract<WatchResponse, { kind: 'refused' | 'canceled' }>): KvError {
  const { compactRevision, reason } = response
  if (compactRevision > 0) return refuse('compacted', { compactRevision }).error
  return refuse(response.kind === 'refused' ? response.code : codeOf(reason)).error
}

/** What ends a watch that has begun, other than that its user may no longer see the keys. */
const ENDINGS: readonly ErrorCode[] = ['noLeader', 'authTokenInvalid', 'userNameEmpty']

/** A cancellation carries only the text that etcd's clients get. */
const codeOf = (reason: string): ErrorCode =>
  ENDINGS.find(code => reason.endsWith(ERRORS[code].text)) ?? 'permissionDenied'

/**
 * From where to follow: `after`, where it is neither compacted nor ahead of the store, and else from now on. The key or the
 * start of the range is read for it.
 */
export async function beginning(
  { calls }: Exchange,
  range: KeyRange,
  after: Revision | null,
): Promise<Result<Revision>> {
  // Nothing has happened before the first revision.
  const from = after === null ? 0 : Math.max(after, 1)
  const answer = await calls.ask('etcdserverpb.KV/Range', {
    key: rangeFields(range).key,
    revision: from,
    keys_only: true,
  })
  return answer.ok ? ok(from === 0 ? answer.value.header.revision : from) : answer
}
