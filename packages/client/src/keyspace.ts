import { EMPTY } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import { isOn } from './arguments.js'
import { callWith, type Channel } from './channel.js'
import type { Clock } from './clock.js'
import type { Codec } from './codecs.js'
import type { Entry } from './entry.js'
import { fencedBy, type Fence } from './fence.js'
import type { KeepAlive } from './keepAlive.js'
import { bytesOf, ownBytes, ownKeys, type Bytes, type Keys } from './keys.js'
import { Lease } from './lease.js'
import { METHODS } from './method.js'
import { below } from './namespace.js'
import { idOf, wholeNumber } from './numbers.js'
import {
  deleteRequest,
  deleteResult,
  putRequest,
  putResult,
  rangeRequest,
  rangeResult,
  type DeleteOptions,
  type DeleteResult,
  type PutOptions,
  type PutResult,
  type RangeOptions,
  type RangeResult,
  type ReadOptions,
} from './operations.js'
import type { CallOptions } from './options.js'
import { pagesOf, type PagesOptions } from './pages.js'
import { Barrier } from './recipes/barrier.js'
import { campaign, leaderOf, leadersOf, type Leadership } from './recipes/election.js'
import { checkNamespace, takeLock, takeSemaphore, type Lock, type LockOptions } from './recipes/lock.js'
import { ChangeStream, type ChangeStreamOptions } from './recipes/changeStream.js'
import { Queue, type QueueOptions } from './recipes/queue.js'
import { RetryLines } from './recipes/retryLines.js'
import { instancesOf, type Instance } from './recipes/instances.js'
import { register, type RegisterOptions, type Registration } from './recipes/service.js'
import { transact, type Transaction } from './recipes/transact.js'
import { untilClosed } from './recipes/untilClosed.js'
import { viewOf, type ViewOptions } from './recipes/view.js'
import { isReadOnly, TxnBuilder, txnRequest, txnResult, type Txn, type TxnResult } from './txn.js'
import { Values } from './values.js'
import { Watcher, type WatchOptions } from './watch.js'

/** Options for granting a lease. */
export interface LeaseOptions extends CallOptions {
  /** The id of the new lease. If omitted or 0n, the server picks one. */
  readonly id?: bigint
}

export interface LeaseTimes {
  /** Remaining seconds; -1 if the lease does not exist. */
  readonly remaining: number
  /** The TTL that was granted, in seconds. */
  readonly granted: number
  /** The keys attached to the lease. Empty unless the `keys` option was set. */
  readonly keys: readonly Uint8Array[]
}

/** The keys of a cluster: all of them, or those in a `namespace`. */
export class Keyspace {
  readonly #channel: Channel
  readonly #keepAlive: KeepAlive
  #retryLines: RetryLines | null = null

  /** @internal */
  constructor(channel: Channel, keepAlive: KeepAlive) {
    this.#channel = channel
    this.#keepAlive = keepAlive
  }

  /** The client's source of time and randomness. Use it in code that should also run in a simulation. */
  get clock(): Clock {
    return this.#channel.settings.clock
  }

  /**
   * Returns a keyspace that adds `prefix` to every key it sends and strips it from every key it returns. Locks,
   * elections and the other recipes created through it are stored under the prefix too.
   */
  namespace(prefix: Bytes): Keyspace {
    return new Keyspace(below(this.#channel, bytesOf('the prefix of a namespace', prefix)), this.#keepAlive)
  }

  /**
   * Returns a keyspace whose puts, deletes and transactions are applied only while `lock` is held. The servers check
   * the lock atomically with each write; if it is no longer held, the write rejects with ERR_KV_LOCK_LOST. The lock
   * must have been acquired through this keyspace, not through one of its namespaces. To write to a namespace, call
   * `namespace` on the result.
   */
  fenced(lock: Fence): Keyspace {
    checkNamespace(lock, this.namespacePrefix)
    return new Keyspace(fencedBy(this.#channel, lock), this.#keepAlive)
  }

  /** Typed access to keys whose values share one format, such as `json<Order>()`. Encodes and decodes the values. */
  values<Value>(codec: Codec<Value>): Values<Value> {
    return new Values(this, codec)
  }

  /** Sets the value of a key, creating the key if it does not exist. */
  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    const request = putRequest(key, value, options)
    return putResult(await this.#channel.unary(METHODS.put, request, 'write', options))
  }

  /** Resolves with null if the key does not exist. */
  async get(key: Bytes, options: ReadOptions & CallOptions = {}): Promise<Entry | null> {
    const answer = await this.#channel.unary(METHODS.range, rangeRequest({ key }, options), 'read', options)
    return rangeResult(answer).entries[0] ?? null
  }

  /** Reads the selected keys in a single request. For large ranges, use `entries`. */
  async range(keys: Keys, options: RangeOptions & CallOptions = {}): Promise<RangeResult> {
    return this.#range(rangeRequest(keys, options), options)
  }

  async #range(request: Init<pb.RangeRequest>, options: CallOptions): Promise<RangeResult> {
    return rangeResult(await this.#channel.unary(METHODS.range, request, 'read', options))
  }

  /** Counts the selected keys without fetching them. */
  async count(keys: Keys, options: ReadOptions & CallOptions = {}): Promise<number> {
    return (await this.range(keys, { ...options, countOnly: true })).count
  }

  /**
   * Iterates over the selected entries in key order. They are fetched in pages, all at the same revision. Rejects with
   * ERR_KV_COMPACTED if that revision is compacted before the last page is read.
   */
  entries(keys: Keys, options: PagesOptions & CallOptions = {}): AsyncGenerator<Entry, void, undefined> {
    return pagesOf(request => this.#range(request, options), keys, options)
  }

  /** Deletes the selected keys. It is not an error if none exist. */
  async delete(keys: Keys, options: DeleteOptions & CallOptions = {}): Promise<DeleteResult> {
    const request = deleteRequest(keys, options)
    return deleteResult(await this.#channel.unary(METHODS.deleteRange, request, 'write', options))
  }

  /** Runs the given transaction. Without an argument, returns a builder; its `commit` runs the transaction. */
  txn(): TxnBuilder
  txn(txn: Txn, options?: CallOptions): Promise<TxnResult>
  txn(txn?: Txn, options?: CallOptions): TxnBuilder | Promise<TxnResult> {
    if (txn === undefined) return new TxnBuilder((built, given) => this.#commit(built, given))
    return this.#commit(txn, options)
  }

  async #commit(txn: Txn, options: CallOptions = {}): Promise<TxnResult> {
    const request = txnRequest(txn)
    const kind = isReadOnly(txn) ? 'read' : 'write'
    return txnResult(await callWith(this.#channel, 'call', METHODS.txn, request, kind, options))
  }

  /**
   * For callers that find out by themselves what became of a write that got no response. Outside the first shard, a put with a
   * lease is much cheaper without a session.
   * @internal
   */
  async txnWithoutSession(txn: Txn): Promise<TxnResult> {
    return txnResult(
      await this.#channel.unary(METHODS.txn, txnRequest(txn), 'write', { needsNoSession: true }),
    )
  }

  /** Starts a watch immediately; see Watcher. */
  watch(keys: Keys, options: WatchOptions = {}): Watcher {
    return new Watcher(this.#channel, keys, options)
  }

  /**
   * For callers that have read the keys at `from - 1`, and read them again after ERR_KV_COMPACTED. Unlike `watch`, it may
   * report that when the history is compacted exactly at `from`.
   * @internal
   */
  watchAfterRead(keys: Keys, options: WatchOptions & { readonly from: number }): Watcher {
    return new Watcher(this.#channel, keys, options, true)
  }

  /** Aborted when the client is closed. @internal */
  get closing(): AbortSignal {
    return this.#channel.closing
  }

  /** The prefixes of all namespaces around its keys. @internal */
  get namespacePrefix(): Uint8Array {
    return this.#channel.part?.prefix ?? EMPTY
  }

  /** The number of locks that fence its writes. @internal */
  get fences(): number {
    return this.#channel.fences ?? 0
  }

  // --- leases

  /** Grants a lease of at least `ttl` seconds and keeps it alive in the background. */
  async lease(ttl: number, options: LeaseOptions = {}): Promise<Lease> {
    const grantedAt = this.#channel.settings.clock.now()
    const request = { TTL: wholeNumber('ttl', ttl), ID: idOf('id', options?.id ?? 0n) }
    const granted = await callWith(this.#channel, 'lease', METHODS.leaseGrant, request, 'write', options)
    return new Lease(granted.ID, granted.TTL, grantedAt, this.#keepAlive, id => this.revokeLease(id))
  }

  /** Deletes the lease and every key attached to it. */
  async revokeLease(id: bigint, options: CallOptions = {}): Promise<void> {
    await callWith(this.#channel, 'call', METHODS.leaseRevoke, { ID: idOf('id', id) }, 'write', options)
  }

  /** Returns the remaining and granted TTL of a lease. With `keys`, also returns the keys attached to it. */
  async leaseTimes(id: bigint, options: { readonly keys?: boolean } & CallOptions = {}): Promise<LeaseTimes> {
    const request = { ID: idOf('id', id), keys: isOn(options?.keys) }
    const message = await callWith(
      this.#channel,
      'leaseTimes',
      METHODS.leaseTimeToLive,
      request,
      'read',
      options,
    )
    return {
      remaining: message.TTL,
      granted: message.grantedTTL,
      keys: message.keys.map(key => new Uint8Array(key)),
    }
  }

  // --- recipes: common patterns built on keys and leases

  /**
   * Acquires a lock, waiting until it is free. Uses the same keys as etcd's clients, so locks can be shared with them.
   * Rejects if the signal is aborted, or if the cluster is unreachable for so long that the caller loses its place in
   * the queue.
   */
  lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    return takeLock(this, name, options)
  }

  /**
   * Acquires a semaphore that allows up to `places` holders at a time, waiting until a place is free. All callers must
   * pass the same number.
   */
  semaphore(name: Bytes, places: number, options: LockOptions = {}): Promise<Lock> {
    return takeSemaphore(this, name, places, options)
  }

  /**
   * Joins an election and resolves once elected. Other clients can read the leader's `value` with `leader` and
   * `leaders`.
   */
  campaign(name: Bytes, value: Bytes, options: Omit<LockOptions, 'value'> = {}): Promise<Leadership> {
    return campaign(this, name, value, options)
  }

  /** Returns the current leader's entry, which holds the value it published, or null if there is no leader. */
  leader(name: Bytes): Promise<Entry | null> {
    return leaderOf(this, name)
  }

  /**
   * Yields the current leader's entry, and again whenever the leader or its value changes. Changes in quick succession
   * may be skipped. Handles outages as `view` does.
   */
  leaders(name: Bytes, options: ViewOptions = {}): AsyncGenerator<Entry, void, undefined> {
    return untilClosed(this.#channel.closing, leadersOf(this, ownBytes(name), options))
  }

  /** Returns a barrier, which blocks callers of `passed` while any client holds it. */
  barrier(name: Bytes): Barrier {
    return new Barrier(this, name)
  }

  /**
   * Returns a durable stream of changes to `keys`. One process reads it at a time, and after a restart it resumes where
   * it left off.
   */
  changeStream(name: Bytes, keys: Keys, options: ChangeStreamOptions = {}): ChangeStream {
    return new ChangeStream(this, name, ownKeys(keys), options, this.#channel.closing)
  }

  /** Returns a job queue. Each job is held by one worker at a time. */
  queue(name: Bytes, options: QueueOptions = {}): Queue {
    return new Queue(this, name, options)
  }

  /**
   * Runs `work` as an optimistic transaction and resolves with its result. If a key that it read changes before its
   * writes are committed, `work` runs again, so it should have no side effects. If it throws, nothing is written.
   * `timeoutMs` applies to each request; use `signal` to limit the total time. Calls on the same client or namespace
   * object that read and change the same key retry one after the other.
   */
  transact<Result>(work: (tx: Transaction) => Promise<Result>, options: CallOptions = {}): Promise<Result> {
    return transact(this, (this.#retryLines ??= new RetryLines()), work, options)
  }

  /**
   * Yields all selected entries in key order, and the full updated list after every change. Recovers from lost
   * connections and from compaction. The first read can fail like any call; after that, the view outlasts any outage.
   */
  view(keys: Keys, options: ViewOptions = {}): AsyncGenerator<readonly Entry[], void, undefined> {
    return untilClosed(this.#channel.closing, viewOf(this, ownKeys(keys), options))
  }

  /**
   * Registers an instance of a service until the registration is closed or this process exits. With the `check` option,
   * the cluster also runs health checks against it.
   */
  register(service: Bytes, instance: Instance, options: RegisterOptions = {}): Promise<Registration> {
    return register(this, service, instance, options, this.#channel.part !== undefined)
  }

  /**
   * Yields the healthy instances of a service, and the full updated list after every change. Handles outages as `view`
   * does.
   */
  instances(service: Bytes, options: ViewOptions = {}): AsyncGenerator<readonly Instance[], void, undefined> {
    return untilClosed(this.#channel.closing, instancesOf(this, ownBytes(service), options))
  }
}
