import {
  DEFERRED,
  EMPTY,
  encodeOp,
  equalBytes,
  LIMITS,
  Queue,
  type ClientResult,
  type Millis,
  type StoreAnswer,
} from '@kvorum/model'
import { finishCall, type Call } from '../calls/calls.js'
import { takeId, type Turn } from '../state/state.js'
import type { FetchOrder } from '../state/types.js'
import { bytesOf } from '../store/answerBytes.js'
import { dropTask, runTask, type Work } from '../store/tasks.js'
import type { SharedWalk } from './sharedWalks.js'

/**
 * Reads that need the state store. If thousands of them advanced side by side, each would hold its rows, their pages would crowd out
 * the heartbeats, and all would time out together. So only some scan at a time, and only a few go on once they turn out to be large:
 *
 *     read --> waits to scan --> first rows --> small, or there is room: goes on
 *                                           --> otherwise DEFERRED, and the edge queues it
 */
export interface StoreReads {
  readonly scanning: Set<Call>
  /** Each has its view already, so it sees the moment at which it began to wait. */
  readonly waiting: Queue<Fetching>
  /** Begun in this turn, by what they read. */
  readonly walks: Map<string, SharedWalk>
  /** Whole requests, not their parts. */
  readonly large: Set<Call>
  /** Fetched for large reads in this turn. */
  largeBytes: number
  /** The last read of a crowd that found no room. Equal ones that arrive by `until` follow it, to be read once for all. */
  deferred: { readonly op: Uint8Array; readonly until: Millis } | null
}

interface Fetching {
  readonly call: Call
  readonly fetch: FetchOrder
  readonly isOver: () => boolean
}

export const createStoreReads = (): StoreReads => ({
  scanning: new Set(),
  waiting: new Queue(),
  walks: new Map(),
  large: new Set(),
  largeBytes: 0,
  deferred: null,
})

interface Read<Value> extends Pick<Work<Value>, 'group' | 'view' | 'step' | 'done' | 'failed'> {
  /** Whether other calls wait for it too. It then goes on whatever becomes of its own. */
  readonly servesOthers?: () => boolean
}

export function runStoreRead<Value>(turn: Turn, call: Call, read: Read<Value>): void {
  const { scanning } = turn.state.storeReads
  const { group, view, step, servesOthers } = read
  const isOver = (): boolean => call.done && servesOthers?.() !== true
  runTask(turn, {
    group,
    view,
    step,
    order: (later, fetch) => orderFetch(later, { call, fetch, isOver }),
    fetched: (later, rows) => {
      if (servesOthers?.() !== true) weigh(later, wholeOf(call), rows)
    },
    done: (later, value) => {
      scanning.delete(call)
      read.done(later, value)
    },
    failed: later => {
      scanning.delete(call)
      read.failed(later)
    },
    isOver,
    holdsLayers: false,
  })
}

/** A fetch without a view is of a single row, and cannot wait: it has to see this moment. */
function orderFetch({ state, out }: Turn, fetching: Fetching): void {
  const { call, fetch } = fetching
  const { scanning, waiting } = state.storeReads
  const { view } = fetch
  if (view !== null && waiting.length === 0 && scanning.size < state.options.limits.scanningReadsMax)
    scanning.add(call)
  if (view === null || scanning.has(call)) out.fetch.push(fetch)
  else {
    // The first fetch through a view opens it.
    out.fetch.push({ id: takeId(state), need: { gets: [], scans: [] }, view })
    waiting.push(fetching)
  }
}

/** Lets waiting reads begin. Called once a turn, at its end. */
export function driveStoreReads(turn: Turn): void {
  const { storeReads, options, tasks } = turn.state
  const { scanning, waiting, large } = storeReads
  storeReads.largeBytes = 0
  if (large.size > 0) forgetEnded(large)
  while (waiting.length > 0 && (waiting.first!.isOver() || scanning.size < options.limits.scanningReadsMax)) {
    const { call, fetch, isOver } = waiting.shift()!
    if (isKnownLarge(turn, wholeOf(call))) finishCall(turn, wholeOf(call), DEFERRED)
    if (isOver()) dropTask(turn, fetch.id)
    else if (tasks.get(fetch.id) !== undefined) {
      scanning.add(call)
      turn.out.fetch.push(fetch)
    }
  }
  if (!isCrowded(turn)) storeReads.deferred = null
  if (storeReads.walks.size > 0) storeReads.walks.clear()
}

function isKnownLarge(turn: Turn, call: Call): boolean {
  const { deferred } = turn.state.storeReads
  return (
    deferred !== null &&
    call.arrived <= deferred.until &&
    mayDefer(turn, call) &&
    equalBytes(opOf(call), deferred.op)
  )
}

/** A member of an older release passes the refusal on to its client, so other members get it only in a crowd. */
const mayDefer = (turn: Turn, call: Call): boolean =>
  !turn.state.storeReads.large.has(call) &&
  (isDeferrable(call) || (call.origin.kind === 'peer' && isCrowded(turn)))

const isDeferrable = ({ origin, request }: Call): boolean =>
  origin.kind === 'client' && origin.deferrable && request.kind === 'read'

/** Whether another member has deferred a read, or had no room to send its result. */
export const isCrowdedOut = (result: ClientResult): boolean =>
  !result.ok && (result.error.code === 'tooManyRequests' || result.error.code === 'timeoutConnectionLost')

/** Such a read goes to the edge's queue if it can. Otherwise it is sent again after a heartbeat. */
export function readLater(turn: Turn, call: Call): void {
  call.mayHaveEffect = false
  if (isDeferrable(wholeOf(call))) finishCall(turn, wholeOf(call), DEFERRED)
  else turn.state.unplaced.push(call)
}

const opOf = ({ request }: Call): Uint8Array => (request.kind === 'read' ? encodeOp(request.op) : EMPTY)

const wholeOf = (call: Call): Call => (call.origin.kind === 'part' ? wholeOf(call.origin.parent) : call)

/** Deferring a read wastes what it has fetched. Without a crowd, that pays only for very large ones. */
const UNCROWDED_FACTOR = 64

const isCrowded = ({ isBehind, state: { storeReads, tasks } }: Turn): boolean =>
  isBehind ||
  storeReads.largeBytes >= LIMITS.crowdedBytes ||
  storeReads.waiting.length > 0 ||
  tasks.size > LIMITS.turnInputsMax

function weigh(turn: Turn, call: Call, rows: StoreAnswer): void {
  const { storeReads, options } = turn.state
  const bytes = bytesOf(rows)
  call.fetchedBytes += bytes
  if (call.fetchedBytes < options.limits.largeReadBytes || call.done) return
  const largeFrom = options.limits.largeReadBytes * (isCrowded(turn) ? 1 : UNCROWDED_FACTOR)
  if (call.fetchedBytes < largeFrom) storeReads.largeBytes += bytes
  else if (isKnownLarge(turn, call)) finishCall(turn, call, DEFERRED)
  else if (mayDefer(turn, call) && !hasRoom(turn)) {
    storeReads.deferred = { op: opOf(call), until: turn.now + options.heartbeatMs / 2 }
    finishCall(turn, call, DEFERRED)
  } else {
    storeReads.large.add(call)
    storeReads.largeBytes += bytes
  }
}

function hasRoom({ state: { storeReads, options } }: Turn): boolean {
  const { large, largeBytes } = storeReads
  forgetEnded(large)
  return large.size < options.limits.largeReadsMax && largeBytes < LIMITS.turnLargeReadBytesMax
}

function forgetEnded(calls: Set<Call>): void {
  for (const call of calls) if (call.done) calls.delete(call)
}
