import { Client, connectivityState, status as Status, type StatusObject } from '@grpc/grpc-js'
import { pb } from '@kvorum/protocol'
import type { Clock } from '../clock.js'
import type { Target } from '../endpoint.js'
import { arePrintable, type Headers } from '../headers.js'
import { METHODS } from '../method.js'
import { WatchStreams } from '../watchStreams/watchStreams.js'
import type { Greeting } from './greeting.js'
import { IDLE_MS, Pipe } from './pipe.js'

const PIPED: ReadonlyMap<string, number> = new Map([
  [METHODS.range.path, pb.PipedMethod.RANGE],
  [METHODS.put.path, pb.PipedMethod.PUT],
  [METHODS.deleteRange.path, pb.PipedMethod.DELETE_RANGE],
  [METHODS.txn.path, pb.PipedMethod.TXN],
  [METHODS.leaseGrant.path, pb.PipedMethod.LEASE_GRANT],
  [METHODS.leaseRevoke.path, pb.PipedMethod.LEASE_REVOKE],
])

/** Larger requests go by themselves: those behind them would have to wait. */
const REQUEST_BYTES_MAX = 32 * 1024
/** A program that makes only a few calls at a time is better off without a stream. */
const CALLS_MIN = 8
/** After a stream that ended for a reason that may pass. */
const PAUSE_MS = 1_000

/** Null: the call cannot go in a stream. The library refuses one whose headers are not printable. */
function methodOf(path: string, request: Uint8Array, headers: Headers): number | null {
  const method = PIPED.get(path)
  return method !== undefined && request.length <= REQUEST_BYTES_MAX && arePrintable(headers) ? method : null
}

/** How calls to one server go: those of a program that makes many share a stream, where the server has it. */
export class Way {
  readonly watches: WatchStreams
  readonly #client: Client
  /** Of all servers. */
  readonly #open: Set<Pipe>
  #pipe: Pipe | null = null
  /** By the process' clock; until then no stream is opened. */
  #notBefore = 0
  /** When the last call came while there was no stream, and how many came without a pause. */
  #calledAt = 0
  #calls = 0

  constructor(client: Client, open: Set<Pipe>, clock: Clock) {
    this.watches = new WatchStreams(client, clock)
    this.#client = client
    this.#open = open
  }

  /** Whether there is a stream that takes more calls, or is about to. */
  get isPiped(): boolean {
    return this.#pipe !== null && (this.#pipe.hasRoom || this.#pipe.greeting.isAwaited)
  }

  /** Before every call: opens a stream if that pays off. Returns what the call may wait for, to use the stream. */
  prepare(path: string, request: Uint8Array, headers: Headers): Greeting | null {
    if (this.#pipe?.isRetired === true) this.#pipe = null
    if (this.#pipe?.greeting.isAwaited === false || methodOf(path, request, headers) === null) return null
    if (this.#pipe === null && this.#isWorthOne()) this.#openPipe(headers)
    return this.#pipe?.greeting ?? null
  }

  /** Null: the call goes by itself. */
  pipeFor(path: string, request: Uint8Array, headers: Headers): { pipe: Pipe; method: number } | null {
    if (this.#pipe?.hasRoom !== true) return null
    const method = methodOf(path, request, headers)
    return method === null || method > this.#pipe.methodMax ? null : { pipe: this.#pipe, method }
  }

  #isWorthOne(): boolean {
    const now = performance.now()
    this.#calls = now - this.#calledAt < IDLE_MS ? this.#calls + 1 : 1
    this.#calledAt = now
    return this.#calls >= CALLS_MIN && now >= this.#notBefore
  }

  #openPipe(headers: Headers): void {
    const pipe = new Pipe(this.#client, headers, (status, taken) => {
      if (this.#pipe === pipe) this.#pipe = null
      this.#open.delete(pipe)
      if (!taken) this.#refused(status)
    })
    this.#pipe = pipe
    this.#open.add(pipe)
  }

  /** A server that does not know the stream is not asked again on the same connection. */
  #refused({ code }: StatusObject): void {
    const isUnknown = code === Status.UNIMPLEMENTED
    this.#notBefore = isUnknown ? Infinity : performance.now() + PAUSE_MS
    if (!isUnknown) return
    const channel = this.#client.getChannel()
    // Throws where the client has been closed meanwhile.
    if (channel.getConnectivityState(false) === connectivityState.SHUTDOWN) return
    channel.watchConnectivityState(connectivityState.READY, Infinity, () => (this.#notBefore = 0))
  }
}

/** The ways to the servers of one client. */
export class Ways {
  readonly #ways = new WeakMap<Target, Way>()
  readonly #open = new Set<Pipe>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Null: the server is in this process, where a call costs little by itself. */
  to(target: Target): Way | null {
    if (!(target.client instanceof Client)) return null
    let way = this.#ways.get(target)
    if (way === undefined) this.#ways.set(target, (way = new Way(target.client, this.#open, this.#clock)))
    return way
  }

  close(): void {
    for (const pipe of this.#open) pipe.cancel()
  }
}
