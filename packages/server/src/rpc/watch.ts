import { LIMITS, refuse, watchResponseBytes } from '@kvorum/model'
import type { WatchEvent, WatchResponse } from '@kvorum/model'
import { toWatchRequest, toWatchResponse, type Init, type pb } from '@kvorum/protocol'
import { identity, termFloor, type Edge } from '../edge/edge.js'
import type { Streaming, StreamOut } from './handler.js'
import { encodeShared } from './sharedEvents.js'

/** What the edge remembers of one watch stream; the watches themselves live in the node's hub. */
interface WatchState {
  /** Creations not answered yet. */
  creating: number
  /** Ids of open watches. */
  readonly open: Set<number>
  /** Handed to the transport and not taken yet: responses with events, and all others. */
  readonly waitingBytes: { events: number; others: number }
  waitingEvents: number
  halfClosed: boolean
}

/**
 * One watch stream. The hub holds events back once `watchQueueBytesMax` are under way, and is told as the transport takes
 * them. It never holds back other responses, so they have the same limit to themselves: a stream that is full of events
 * can still create and cancel watches. A stream that runs past either limit is cut.
 */
export const watch: Streaming<'etcdserverpb.Watch/Watch'> = (edge, out) => {
  const state: WatchState = {
    creating: 0,
    open: new Set(),
    waitingBytes: { events: 0, others: 0 },
    waitingEvents: 0,
    halfClosed: false,
  }

  const waiting = (events: number): void => {
    state.waitingEvents += events
    edge.state.pendingEvents += events
  }
  const whenTaken = (share: 'events' | 'others', bytes: number, events: number) => (): void => {
    state.waitingBytes[share] -= bytes
    if (state.waitingEvents > 0) waiting(-events)
    stream.consumed(bytes)
  }
  const deliver = (response: WatchResponse): void => {
    const share = response.kind === 'events' ? 'events' : 'others'
    if (state.waitingBytes[share] > LIMITS.watchQueueBytesMax) return out.end(refuse('tooManyRequests').error)
    note(state, response)
    const bytes = watchResponseBytes(response)
    const events = response.kind === 'events' ? response.events.length : 0
    state.waitingBytes[share] += bytes
    waiting(events)
    send(edge, out, response, whenTaken(share, bytes, events))
    reap()
  }
  /** The client has closed its side and nothing is left that could be sent: end ours too. */
  const reap = (): void => {
    if (state.halfClosed && state.creating === 0 && state.open.size === 0) out.end()
  }
  const stream = edge.node.openWatch(deliver)
  return {
    receive: message => {
      const request = toWatchRequest(message)
      if (!request.ok) return out.end(request.error)
      if (request.value === null) return
      if (request.value.kind === 'create') {
        if (state.creating + state.open.size >= edge.limits.watchersPerStreamMax)
          return out.end(refuse('tooManyRequests').error)
        state.creating++
      }
      stream.send(request.value)
    },
    halfClosed: () => {
      state.halfClosed = true
      reap()
    },
    closed: () => {
      waiting(-state.waitingEvents)
      stream.close()
    },
  }
}

/** Keeps the books on which watches are open. */
function note(state: WatchState, response: WatchResponse): void {
  if (response.kind === 'created') state.open.add(response.watchId)
  if (response.kind === 'canceled') state.open.delete(response.watchId)
  if (response.kind === 'created' || response.kind === 'refused') state.creating--
}

function send(
  edge: Edge,
  out: StreamOut<Init<pb.WatchResponse>>,
  response: WatchResponse,
  taken: () => void,
): void {
  const header = { revision: response.header.revision, term: termFloor(edge, response.header.term) }
  const pieces = fragments({ ...response, header }, edge.limits.requestBytesMax)
  for (const piece of pieces) {
    const told = piece === pieces.at(-1) ? taken : undefined
    if (out.sendEncoded === undefined) out.send(toWatchResponse(identity(edge), piece), told)
    else out.sendEncoded(() => encode(edge, piece), told)
  }
}

/** Smaller responses are cheaper to encode again than to share. */
const SHARED_BYTES_MIN = 1_024

const encode = ({ answers }: Edge, response: WatchResponse): Uint8Array[] =>
  response.kind !== 'events' || watchResponseBytes(response) < SHARED_BYTES_MIN
    ? [answers.watch(response)]
    : [answers.watch({ ...response, events: [] }), encodeShared(response.events)]

/**
 * What becomes of a response on the wire. One for a watch that takes fragments is cut into pieces of at most
 * `bytesMax` (but of one event at least), and all but the last say that more follows.
 */
export function fragments(response: WatchResponse, bytesMax: number): readonly WatchResponse[] {
  if (response.kind !== 'events' || !response.fragment) return [response]
  const groups: WatchEvent[][] = []
  let bytes = Infinity
  for (const event of response.events) {
    const size = eventBytes(event)
    if (bytes + size > bytesMax) {
      groups.push([])
      bytes = 0
    }
    groups.at(-1)!.push(event)
    bytes += size
  }
  return groups.map((events, at) => ({ ...response, events, fragment: at < groups.length - 1 }))
}

/** More than the numbers and tags of an event take beside its keys and values. */
const EVENT_OVERHEAD_BYTES = 128

const eventBytes = ({ kv, prev }: WatchEvent): number =>
  EVENT_OVERHEAD_BYTES +
  kv.key.length +
  kv.value.length +
  (prev === null ? 0 : prev.key.length + prev.value.length)
