import { pb, type Init } from '@kvorum/protocol'
import { backoffMs } from './backoff.js'
import { isOn } from './arguments.js'
import { BoundedQueue } from './boundedQueue.js'
import { isServiceError } from './classify.js'
import { sleep } from './clock.js'
import { Entry, entryOf } from './entry.js'
import { KvorumError, type KvorumErrorCode } from './error.js'
import { requestKeys, type Keys } from './keys.js'
import { follow, unfollow, type Follower } from './linkedSignal.js'
import { METHODS } from './method.js'
import { wholeNumber } from './numbers.js'
import { openedUnless } from './opening.js'
import { oneOf, revisionOf } from './operations.js'
import { checkNames } from './optionNames.js'
import { checkNotSetBack } from './setBack.js'
import type { Channel } from './channel.js'
import type { Stream, StreamUse } from './transport.js'
import { keepAskingForProgress } from './watchStreams/progress.js'

export interface WatchOptions {
  /** The first revision to watch. Default: only changes made after the watch has started. */
  readonly from?: number
  /** Include the previous entry with each event, if it has not been compacted. */
  readonly prevKv?: boolean
  /** Only puts, or only deletes. */
  readonly only?: 'put' | 'delete'
  /** Make `batches()` also yield an occasional empty batch that reports how far the watch has progressed. */
  readonly progress?: boolean
  /** Ends the watch; the iterator then rejects with the signal's reason. */
  readonly signal?: AbortSignal
  /** Number of batches to buffer before the server has to wait for the consumer. Default: 64. */
  readonly queueMax?: number
}

export interface WatchEvent {
  readonly kind: 'put' | 'delete'
  readonly revision: number
  /** For a delete, only the key and the revision are set. */
  readonly entry: Entry
  readonly previous: Entry | null
}

/**
 * All events of one revision. An empty batch (only with `progress`) means that there are no further events up to this
 * revision.
 */
export interface WatchBatch {
  readonly revision: number
  readonly events: readonly WatchEvent[]
}

type WatchStream = Stream<pb.WatchRequest, pb.WatchResponse>

const QUEUE_DEFAULT = 64

/**
 * A watch that survives lost connections: it resumes after the last revision it received, on another server if needed.
 * Iterate over the watcher for single events, or over `batches()` for whole revisions; it can be iterated only once.
 * Iteration ends when the watcher or the client is closed. It rejects if the signal is aborted or the watch fails, for
 * example with ERR_KV_COMPACTED if the history it needs has been compacted, or the cluster has gone back to an earlier
 * revision.
 *
 * If its server hangs or that server's machine fails, the watch moves on within 15 seconds. With kvorum it moves sooner
 * if other calls of the client notice the failure.
 *
 * A watch on keys that rarely change resumes from its last progress notification. The client asks kvorum for one every
 * 20 seconds; etcd sends one every ten minutes by default, so it must retain history for longer than that. etcd 3.4
 * accepts a watch that starts exactly at the compacted revision, but leaves out the deletes of that revision.
 */
export class Watcher implements AsyncIterable<WatchEvent> {
  /**
   * Resolves once the watch has started, with a revision: every event after it will be delivered. Rejects if the server
   * refuses the watch, or if it is closed first.
   */
  readonly started: Promise<number>
  readonly #channel: Channel
  readonly #create: Init<pb.WatchCreateRequest>
  readonly #queue: BoundedQueue<WatchBatch>
  readonly #tellsProgress: boolean
  readonly #stop = new AbortController()
  readonly #done: Promise<void>
  #stream: WatchStream | null = null
  /** The revision to resume from; 0 until the server has reported one. */
  #next: number
  /** The highest revision before `#next` that the cluster is known to have had. */
  #reached: number
  #handedOut: number | null = null
  #failures = 0
  #use: StreamUse = 'oneWatch'
  #hasStarted = false
  readonly #followsRead: boolean
  /** How many revisions before `#next` the server is asked to start. */
  #overlap = 0
  #tellStarted!: (revision: number) => void
  #tellRefused!: (error: unknown) => void

  /** @internal */
  constructor(channel: Channel, keys: Keys, options: WatchOptions, followsRead = false) {
    checkNames('watch', options)
    this.#followsRead = followsRead
    this.#channel = channel
    this.#next = options.from === undefined ? 0 : wholeNumber('from', options.from, 0)
    this.#reached = followsRead ? this.#next - 1 : 0
    this.#queue = new BoundedQueue(wholeNumber('queueMax', options.queueMax ?? QUEUE_DEFAULT, 1))
    this.#tellsProgress = options.progress === true
    this.#create = {
      ...requestKeys(keys),
      prev_kv: isOn(options.prevKv),
      // Otherwise a watch of quiet keys would resume from its last event, which may have been compacted long ago.
      progress_notify: true,
      filters: options.only === undefined ? [] : [oneOf('only', FILTER, options.only)],
    }
    this.started = new Promise((resolve, reject) => {
      this.#tellStarted = resolve
      this.#tellRefused = reject
    })
    // The caller does not have to await it.
    this.started.catch(() => undefined)
    this.#done = this.#run(options.signal)
  }

  /**
   * The first revision that has not been delivered in full, to pass as `from` to a new watch; null until something has
   * been delivered. If you stop partway through the events of one revision, the new watch delivers all of them again.
   */
  get resumeRevision(): number | null {
    return this.#handedOut === null ? null : this.#handedOut + 1
  }

  async *batches(): AsyncGenerator<WatchBatch, void, undefined> {
    try {
      for (;;) {
        const { done, value } = await this.#queue.next()
        if (done === true) return
        this.#handedOut = value.revision
        yield value
      }
    } finally {
      await this.close()
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<WatchEvent, void, undefined> {
    for await (const { revision, events } of this.batches()) {
      for (const event of events) {
        this.#handedOut = event === events.at(-1) ? revision : revision - 1
        yield event
      }
    }
  }

  async close(): Promise<void> {
    this.#queue.discard()
    this.#stop.abort()
    this.#stream?.cancel()
    await this.#done
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // --- the connection's side

  async #run(signal: AbortSignal | undefined): Promise<void> {
    const { closing } = this.#channel
    let ended: { readonly cause: unknown } | null = closing.aborted ? { cause: closing.reason } : null
    const abort = (): void => {
      // Closing the client ends its watches. That must not make a loop fail, because nobody may be awaiting it.
      if (signal?.aborted === true && !closing.aborted) ended ??= { cause: signal.reason }
      this.#stop.abort()
      this.#stream?.cancel()
      // The connection may be waiting for room in the queue, which nobody may ever read again.
      this.#queue.end(ended ?? undefined)
    }
    const follower: Follower = { abort }
    const sources = signal ? [signal, closing] : [closing]
    for (const each of sources) {
      if (each.aborted) abort()
      else follow(each, follower)
    }
    try {
      while (!this.#stop.signal.aborted) await this.#connection()
    } catch (error) {
      if (!this.#stop.signal.aborted) ended ??= { cause: error }
    }
    for (const each of sources) unfollow(each, follower)
    this.#tellRefused(ended === null ? watchClosed() : (ended as { cause: unknown }).cause)
    this.#queue.end(ended ?? undefined)
  }

  /** Runs the watch on one connection. Returns if it can continue on another one, and throws otherwise. */
  async #connection(): Promise<void> {
    const { settings } = this.#channel
    const stop = this.#stop.signal
    try {
      const { stream, fail, renewed } = await openedUnless(
        stop,
        this.#channel.stream(METHODS.watch, this.#use),
      )
      this.#stream = stream
      try {
        if (stop.aborted) return
        stream.write({ create_request: { ...this.#create, start_revision: this.#next - this.#overlap } })
        keepAskingForProgress(stream, settings.clock, () => stream.write({ progress_request: {} }))
        for await (const response of stream as AsyncIterable<pb.WatchResponse>) {
          // A server that has restarted may not know the token.
          if (response.canceled && renewed(response.cancel_reason)) throw tokenRefused(response.cancel_reason)
          if (this.#mayMissDelete(response)) {
            this.#overlap = 1
            return
          }
          await this.#receive(response)
        }
        // A shared stream ends without an error for a watch that cannot stay in it.
        this.#use = 'loneWatch'
      } catch (error) {
        throw isServiceError(error) ? fail(error) : error
      } finally {
        this.#stream = null
        stream.cancel()
      }
    } catch (error) {
      if (stop.aborted || !(error instanceof KvorumError) || !this.#survives(error)) throw error
      settings.logger.debug({ code: error.code, next: this.#next }, 'watch lost its server')
    }
    this.#failures++
    await sleep(settings.clock, backoffMs(settings.retry, this.#failures, settings.clock.random()), stop)
  }

  /**
   * etcd 3.4 lets a watch start at the compacted revision, but has forgotten the deletes of that revision. A watch that
   * starts one earlier is refused instead. etcd serves watches of the past up to 100 ms late, so only those that are
   * behind anyway do this.
   */
  #mayMissDelete(response: pb.WatchResponse): boolean {
    if (!this.#followsRead || this.#overlap > 0 || !response.created || response.canceled) return false
    return this.#next > 1 && revisionOf(response) >= this.#next
  }

  /** A running watch can reconnect to a learner while a member is being replaced. It waits for a voter then. */
  #survives({ retryable, code }: KvorumError): boolean {
    return retryable || (this.#hasStarted && code === 'ERR_KV_LEARNER')
  }

  async #receive(response: pb.WatchResponse): Promise<void> {
    if (response.canceled) throw cancelError(response)
    if (response.created) return this.#created(revisionOf(response))
    this.#failures = 0
    if (response.events.length === 0) {
      // The server promises that nothing at or below its revision is still to come.
      const revision = revisionOf(response)
      if (revision < this.#next) return
      this.#passed(revision)
      if (this.#tellsProgress) await this.#queue.push({ revision, events: [] })
      return
    }
    for (const batch of batchesOf(response.events)) {
      // Already delivered on an earlier connection.
      if (batch.revision < this.#next) continue
      this.#passed(batch.revision)
      await this.#queue.push(batch)
    }
  }

  /** A server accepts a watch from a revision that it has not reached, and sends nothing until then. */
  async #created(revision: number): Promise<void> {
    if (revision < this.#reached)
      await checkNotSetBack(this.#channel, this.#create.key!, this.#reached, this.#stop.signal)
    this.#failures = 0
    this.#hasStarted = true
    if (this.#next === 0) this.#next = revision + 1
    this.#reached = Math.max(this.#reached, Math.min(revision, this.#next - 1))
    this.#tellStarted(this.#next - 1)
  }

  #passed(revision: number): void {
    this.#reached = revision
    this.#next = revision + 1
  }
}

const FILTER = {
  put: pb.WatchCreateRequestFilterType.NODELETE,
  delete: pb.WatchCreateRequestFilterType.NOPUT,
} as const

/** Events come in the order of their revisions, and those of one revision in one response. */
function* batchesOf(events: readonly pb.Event[]): Generator<WatchBatch> {
  let batch: { revision: number; events: WatchEvent[] } | null = null
  for (const event of events) {
    if (event.kv === null) continue
    const revision = event.kv.mod_revision
    if (batch !== null && batch.revision !== revision) {
      yield batch
      batch = null
    }
    batch ??= { revision, events: [] }
    batch.events.push({
      kind: event.type === pb.EventEventType.DELETE ? 'delete' : 'put',
      revision,
      entry: new Entry(event.kv),
      previous: entryOf(event.prev_kv),
    })
  }
  if (batch !== null) yield batch
}

/** The history that the watch needs is gone, or the server gives another reason. */
function cancelError(response: pb.WatchResponse): KvorumError {
  const { compact_revision: compactRevision, cancel_reason: reason } = response
  if (compactRevision > 0) {
    const text = `history up to revision ${compactRevision} has been compacted`
    return new KvorumError('ERR_KV_COMPACTED', text, { compactRevision })
  }
  const [, status] = /code = (\w+) desc = /.exec(reason) ?? []
  const code: KvorumErrorCode =
    status === 'PermissionDenied' ? 'ERR_KV_PERMISSION_DENIED' : 'ERR_KV_WATCH_CANCELED'
  const text = reason === '' ? 'the server canceled the watch' : reason
  return new KvorumError(code, text, { retryable: reason === NO_DATA })
}

/** The message of a member that cannot serve a watch's shards right now. Another member, or a later attempt, can. */
const NO_DATA = 'etcdserver: no leader'

const tokenRefused = (reason: string): KvorumError =>
  new KvorumError('ERR_KV_AUTH_TOKEN_INVALID', reason, { retryable: true })

const watchClosed = (): KvorumError => new KvorumError('ERR_KV_CLOSED', 'the watch is closed')
