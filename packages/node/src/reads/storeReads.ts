import { DEFERRED, EMPTY, equalBytes, encodeOp, LIMITS, Queue, type StoreAnswer } from '@kvorum/model'
import { finishCall, type Call } from '../calls/calls.js'
import { takeId, type Turn } from '../state/state.js'
import type { FetchOrder } from '../state/types.js'
import { dropTask, runTask, type Work } from '../store/tasks.js'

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
  readonly waiting: Queue<{ readonly call: Call; readonly fetch: FetchOrder }>
  /** Whole requests, not their parts. */
  readonly large: Set<Call>
  /** Fetched for large reads in this turn. */
  largeBytes: number
  /** The encoded operation that was last deferred, while reads wait. The same would only be fetched to be deferred too. */
  deferred: Uint8Array | null
}

export const createStoreReads = (): StoreReads => ({
  scanning: new Set(),
  waiting: new Queue(),
  large: new Set(),
  largeBytes: 0,
  deferred: null,
})

type Read<Value> = Pick<Work<Value>, 'group' | 'view' | 'step' | 'done' | 'failed'>

export function runStoreRead<Value>(turn: Turn, call: Call, read: Read<Value>): void {
  const { scanning } = turn.state.storeReads
  const { group, view, step } = read
  runTask(turn, {
    group,
    view,
    step,
    order: (later, fetch) => orderFetch(later, call, fetch),
    fetched: (later, rows) => weigh(later, wholeOf(call), rows),
    done: (later, value) => {
      scanning.delete(call)
      read.done(later, value)
    },
    failed: later => {
      scanning.delete(call)
      read.failed(later)
    },
    isOver: () => call.done,
    holdsLayers: false,
  })
}

/** A fetch without a view is of a single row, and cannot wait: it has to see this moment. */
function orderFetch({ state, out }: Turn, call: Call, fetch: FetchOrder): void {
  const { scanning, waiting } = state.storeReads
  const { view } = fetch
  if (view !== null && waiting.length === 0 && scanning.size < state.options.limits.scanningReadsMax)
    scanning.add(call)
  if (view === null || scanning.has(call)) out.fetch.push(fetch)
  else {
    // The first fetch through a view opens it.
    out.fetch.push({ id: takeId(state), need: { gets: [], scans: [] }, view })
    waiting.push({ call, fetch })
  }
}

/** Lets waiting reads begin. Called once a turn, at its end. */
export function driveStoreReads(turn: Turn): void {
  const { storeReads, options, tasks } = turn.state
  const { scanning, waiting, large } = storeReads
  storeReads.largeBytes = 0
  if (large.size > 0) forgetEnded(large)
  while (
    waiting.length > 0 &&
    (waiting.first!.call.done || scanning.size < options.limits.scanningReadsMax)
  ) {
    const { call, fetch } = waiting.shift()!
    if (isKnownLarge(storeReads, wholeOf(call))) finishCall(turn, wholeOf(call), DEFERRED)
    if (call.done) dropTask(turn, fetch.id)
    else if (tasks.get(fetch.id) !== undefined) {
      scanning.add(call)
      turn.out.fetch.push(fetch)
    }
  }
  if (waiting.length === 0) storeReads.deferred = null
}

const isKnownLarge = (reads: StoreReads, call: Call): boolean =>
  reads.deferred !== null && mayDefer(reads, call) && equalBytes(opOf(call), reads.deferred)

const mayDefer = ({ large }: StoreReads, call: Call): boolean =>
  call.origin.kind === 'client' && call.origin.deferrable && call.request.kind === 'read' && !large.has(call)

const opOf = ({ request }: Call): Uint8Array => (request.kind === 'read' ? encodeOp(request.op) : EMPTY)

const wholeOf = (call: Call): Call => (call.origin.kind === 'part' ? wholeOf(call.origin.parent) : call)

/** Deferring a read wastes what it has fetched. Without a crowd, that pays only for very large ones. */
const UNCROWDED_FACTOR = 64

const isCrowded = ({ state: { storeReads, tasks } }: Turn): boolean =>
  storeReads.waiting.length > 0 || tasks.size > LIMITS.turnInputsMax

function weigh(turn: Turn, call: Call, rows: StoreAnswer): void {
  const { storeReads, options } = turn.state
  const bytes = bytesOf(rows)
  call.fetchedBytes += bytes
  const largeFrom = options.limits.largeReadBytes * (isCrowded(turn) ? 1 : UNCROWDED_FACTOR)
  if (call.fetchedBytes < largeFrom || call.done) return
  if (mayDefer(storeReads, call) && !hasRoom(turn)) {
    storeReads.deferred = opOf(call)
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

function bytesOf({ values, pages }: StoreAnswer): number {
  let bytes = 0
  for (const value of values) bytes += value?.length ?? 0
  for (const { rows } of pages) for (const { key, value } of rows) bytes += key.length + value.length
  return bytes
}
