import type { Init, pb } from '@kvorum/protocol'
import { callWith, type Channel } from './channel.js'
import type { Clock } from './clock.js'
import type { Codec } from './codecs.js'
import type { Entry } from './entry.js'
import { fencedBy, type Fence } from './fence.js'
import type { KeepAlive } from './keepAlive.js'
import { bytesOf, type Bytes, type Keys } from './keys.js'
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
import { takeLock, takeSemaphore, type Lock, type LockOptions } from './recipes/lock.js'
import { ChangeStream, type ChangeStreamOptions } from './recipes/changeStream.js'
import { Queue, type QueueOptions } from './recipes/queue.js'
import { instancesOf, type Instance } from './recipes/instances.js'
import { register, type RegisterOptions, type Registration } from './recipes/service.js'
import { transact, type Transaction } from './recipes/transact.js'
import { viewOf, type ViewOptions } from './recipes/view.js'
import { isReadOnly, TxnBuilder, txnRequest, txnResult, type Txn, type TxnResult } from './txn.js'
import { Values } from './values.js'
import { Watcher, type WatchOptions } from './watch.js'

/** Options of a new lease. */
export interface LeaseOptions extends CallOptions {
  /** Default, and for 0n: the server picks an id. */
  readonly id?: bigint
}

export interface LeaseTimes {
  /** Remaining seconds; -1 if the lease does not exist. */
  readonly remaining: number
  readonly granted: number
  /** Attached keys, if they were asked for. */
  readonly keys: readonly Uint8Array[]
}

/** The keys of a cluster: all of them, or those in a `namespace`. */
export class Keyspace {
  readonly #channel: Channel
  readonly #keepAlive: KeepAlive

  /** @internal */
  constructor(channel: Channel, keepAlive: KeepAlive) {
    this.#channel = channel
    this.#keepAlive = keepAlive
  }

  /** The source of time and randomness of this client, for programs that also run in a simulation. */
  get clock(): Clock {
    return this.#channel.settings.clock
  }

  /** The keys that begin with `prefix`, without the prefix. Locks, elections and the like are kept there, too. */
  namespace(prefix: Bytes): Keyspace {
    return new Keyspace(below(this.#channel, bytesOf('the prefix of a namespace', prefix)), this.#keepAlive)
  }

  /**
   * The same keys, writable only while `lock` is held. The servers check the lock with every write, and reject the write with
   * ERR_KV_LOCK_LOST if the lock may be lost. The lock must be from this keyspace, not from a namespace of it.
   */
  fenced(lock: Fence): Keyspace {
    return new Keyspace(fencedBy(this.#channel, lock), this.#keepAlive)
  }

  /** Typed access to keys whose values share one format, such as `json<Order>()`. Encodes and decodes the values. */
  values<Value>(codec: Codec<Value>): Values<Value> {
    return new Values(this, codec)
  }

  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    const request = putRequest(key, value, options)
    return putResult(await this.#channel.unary(METHODS.put, request, 'write', options))
  }

  /** Resolves with null if the key does not exist. */
  async get(key: Bytes, options: ReadOptions & CallOptions = {}): Promise<Entry | null> {
    const answer = await this.#channel.unary(METHODS.range, rangeRequest({ key }, options), 'read', options)
    return rangeResult(answer).entries[0] ?? null
  }

  async range(keys: Keys, options: RangeOptions & CallOptions = {}): Promise<RangeResult> {
    return this.#range(rangeRequest(keys, options), options)
  }

  async #range(request: Init<pb.RangeRequest>, options: CallOptions): Promise<RangeResult> {
    return rangeResult(await this.#channel.unary(METHODS.range, request, 'read', options))
  }

  async count(keys: Keys, options: ReadOptions & CallOptions = {}): Promise<number> {
    return (await this.range(keys, { ...options, countOnly: true })).count
  }

  /** All entries of a range in key order. They are fetched in pages, all at the same revision. */
  entries(keys: Keys, options: PagesOptions & CallOptions = {}): AsyncGenerator<Entry, void, undefined> {
    return pagesOf(request => this.#range(request, options), keys, options)
  }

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

  /** Starts a watch immediately; see Watcher. */
  watch(keys: Keys, options: WatchOptions = {}): Watcher {
    return new Watcher(this.#channel, keys, options)
  }

  // --- leases

  /** Grants a lease of at least `ttl` seconds and keeps it alive in the background. */
  async lease(ttl: number, options: LeaseOptions = {}): Promise<Lease> {
    const grantedAt = this.#channel.settings.clock.now()
    const request = { TTL: wholeNumber('ttl', ttl), ID: idOf('id', options.id ?? 0n) }
    const granted = await callWith(this.#channel, 'lease', METHODS.leaseGrant, request, 'write', options)
    return new Lease(granted.ID, granted.TTL, grantedAt, this.#keepAlive, id => this.revokeLease(id))
  }

  /** Deletes the lease and every key attached to it. */
  async revokeLease(id: bigint, options: CallOptions = {}): Promise<void> {
    await callWith(this.#channel, 'call', METHODS.leaseRevoke, { ID: idOf('id', id) }, 'write', options)
  }

  async leaseTimes(id: bigint, options: { readonly keys?: boolean } & CallOptions = {}): Promise<LeaseTimes> {
    const request = { ID: idOf('id', id), keys: options.keys ?? false }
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

  // --- recipes: what programs build of keys and leases, again and again

  /**
   * Waits for a lock. Uses the same keys as etcd's clients, so both can share locks. Rejects if the signal is aborted, or if
   * the connection to the cluster is lost for too long to keep the place in the queue.
   */
  lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    return takeLock(this, name, options)
  }

  /** Waits for one of a limited number of places (a semaphore). All callers must give the same number. */
  semaphore(name: Bytes, places: number, options: LockOptions = {}): Promise<Lock> {
    return takeSemaphore(this, name, places, options)
  }

  /** Waits to be elected leader. The others can read `value` of the leader. */
  campaign(name: Bytes, value: Bytes, options: Omit<LockOptions, 'value'> = {}): Promise<Leadership> {
    return campaign(this, name, value, options)
  }

  /** The current leader, with the value that it published; null if there is none. */
  leader(name: Bytes): Promise<Entry | null> {
    return leaderOf(this, name)
  }

  /** The current leader and every later one, with the values that they publish. */
  leaders(name: Bytes, options: ViewOptions = {}): AsyncGenerator<Entry, void, undefined> {
    return leadersOf(this, name, options)
  }

  /** A barrier: callers wait while somebody holds it. */
  barrier(name: Bytes): Barrier {
    return new Barrier(this, name)
  }

  /** Changes of these keys, read by one process at a time, which go on after a restart where they were. */
  changeStream(name: Bytes, keys: Keys, options: ChangeStreamOptions = {}): ChangeStream {
    return new ChangeStream(this, name, keys, options)
  }

  /** A queue of jobs. Each job is taken by one worker. */
  queue(name: Bytes, options: QueueOptions = {}): Queue {
    return new Queue(this, name, options)
  }

  /**
   * Runs `work` as an isolated transaction. If something that it has read changes before its own changes are written, `work`
   * runs again.
   */
  transact<Result>(work: (tx: Transaction) => Promise<Result>, options: CallOptions = {}): Promise<Result> {
    return transact(this, work, options)
  }

  /** The current entries, and the updated ones after every change. */
  view(keys: Keys, options: ViewOptions = {}): AsyncGenerator<readonly Entry[], void, undefined> {
    return viewOf(this, keys, options)
  }

  /** Registers a server of a service for as long as this process lives. With a check, the cluster looks whether it answers. */
  register(service: Bytes, instance: Instance, options: RegisterOptions = {}): Promise<Registration> {
    return register(this, service, instance, { ...options, isPart: this.#channel.isPart === true })
  }

  /** The healthy servers of a service, and the updated list after every change. */
  instances(service: Bytes, options: ViewOptions = {}): AsyncGenerator<readonly Instance[], void, undefined> {
    return instancesOf(this, service, options)
  }
}
