import { concatBytes, equalBytes, fromUtf8, toKeyString, utf8 } from '@kvorum/model'
import { backoffMs, RETRY_DEFAULT } from '../backoff.js'
import { newId, sleep } from '../clock.js'
import type { Entry } from '../entry.js'
import { isClosedError, KvorumError } from '../error.js'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { unlessAborted } from '../linkedSignal.js'
import { wholeNumber } from '../numbers.js'
import { checkNames } from '../optionNames.js'
import { compare, op, type Comparison, type Txn, type TxnResult } from '../txn.js'
import type { WatchEvent } from '../watch.js'
import { Backlog } from './backlog.js'
import { nextChange } from './changes.js'
import { Contention } from './contention.js'
import { OneAtATime } from './oneAtATime.js'
import { again, folderOf, untilKnown } from './place.js'
import { SharedLease, type LeaseUse } from './sharedLease.js'

export interface QueueOptions {
  /** Seconds until other workers can take this client's jobs if it crashes or loses its connection. Default: 10. */
  readonly ttl?: number
}

const TTL_DEFAULT = 10

/**
 * A first-in, first-out job queue. A job that has been taken stays in the queue, hidden from other workers, until it is
 * marked `done`. If its worker releases it or crashes, another worker can take it, so each job is processed at least
 * once.
 *
 *     <name>/jobs/<id>     the job
 *     <name>/taken/<id>    exists while a worker holds the job; attached to the worker's lease
 */
export class Queue {
  readonly #db: Keyspace
  readonly #folder: Uint8Array
  readonly #jobs: Uint8Array
  readonly #taken: Uint8Array
  readonly #backlog: Backlog
  /** Concurrent calls of `take` would all go for the same job. */
  readonly #takes = new OneAtATime()
  /** Of all that was taken here. */
  readonly #lease: SharedLease

  /** @internal */
  constructor(db: Keyspace, name: Bytes, options: QueueOptions) {
    checkNames('queue', options)
    const folder = folderOf('the name of a queue', name)
    this.#db = db
    this.#folder = folder
    this.#jobs = concatBytes(folder, utf8('jobs/'))
    this.#taken = concatBytes(folder, utf8('taken/'))
    this.#backlog = new Backlog(db, this.#jobs)
    this.#lease = new SharedLease(db, wholeNumber('ttl', options.ttl ?? TTL_DEFAULT, 1))
  }

  /**
   * Adds a job to the end of the queue, at most once. Like `put`, it can reject with the outcome `unknown` if a response
   * is lost; the job may then have been added.
   */
  async add(value: Bytes, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    const key = concatBytes(this.#jobs, utf8(newId(this.#db.clock)))
    const txn = { compares: [compare.missing(key)], success: [op.put(key, bytesOf('a job', value))] }
    const call = options.signal === undefined ? {} : { signal: options.signal }
    try {
      await this.#db.txn(txn, call)
    } catch (error) {
      if (!(error instanceof KvorumError) || !error.indeterminate) throw error
      // A missing job must not be sent again: a worker may have finished it already.
      if ((await this.#db.get(key, call).catch(() => null)) === null) throw error
    }
  }

  /** Returns the number of unfinished jobs, including those that workers have taken. */
  size(): Promise<number> {
    return this.#db.count({ prefix: this.#jobs })
  }

  /**
   * Takes the oldest available job, waiting until there is one. If it rejects while it is claiming a job, that job is
   * returned to the queue in the background.
   */
  async take(options: { readonly signal?: AbortSignal } = {}): Promise<Job> {
    checkNames('wait', options)
    return this.#takes.run(() => this.#take(options), options.signal)
  }

  async #take(options: { readonly signal?: AbortSignal }): Promise<Job> {
    const { signal } = options
    const contention = new Contention(this.#db)
    for (let wasWoken = false; ;) {
      const taken = await this.#db.range({ prefix: this.#taken }, { ...options, keysOnly: true })
      const names = new Set(taken.entries.map(({ key }) => idOf(key, this.#taken)))
      const isFree = (key: Uint8Array): boolean => !names.has(idOf(key, this.#jobs))
      const first = await this.#backlog.first(isFree, names.size, options)
      const job = typeof first === 'string' ? null : await this.#claim(first, signal)
      if (job !== null) return job
      const hasLost: boolean = first !== 'none' || wasWoken
      if (hasLost) await contention.pause(signal)
      else await contention.whileIdle(this.#untilOffered(taken.revision + 1, signal))
      wasWoken = !hasLost
    }
  }

  /** Until a job is added or given back. */
  #untilOffered(from: number, signal: AbortSignal | undefined): Promise<boolean> {
    const isOfJob = ({ entry }: WatchEvent): boolean =>
      equalBytes(entry.key.subarray(0, this.#jobs.length), this.#jobs)
    const offers = (events: readonly WatchEvent[]): boolean => {
      const deletes = events.filter(({ kind }) => kind === 'delete')
      const finished = new Set(deletes.filter(isOfJob).map(({ entry }) => idOf(entry.key, this.#jobs)))
      return (
        events.some(event => event.kind === 'put' && isOfJob(event)) ||
        deletes.some(event => !isOfJob(event) && !finished.has(idOf(event.entry.key, this.#taken)))
      )
    }
    return nextChange(this.#db, { prefix: this.#folder }, from, signal, undefined, offers)
  }

  /** Releases all unfinished jobs that were taken through this object, and aborts their signals. */
  close(): Promise<void> {
    return this.#lease.close(new KvorumError('ERR_KV_CLOSED', 'the queue is closed'))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Null: somebody else was quicker. */
  async #claim(entry: Entry, signal: AbortSignal | undefined): Promise<Job | null> {
    const use = this.#lease.use()
    let job: Job | null = null
    try {
      job = await this.#claimWith(use, entry, signal)
      return job
    } finally {
      if (job === null) use.end()
    }
  }

  async #claimWith(use: LeaseUse, entry: Entry, signal: AbortSignal | undefined): Promise<Job | null> {
    const lease = await unlessAborted(use.lease, signal)
    signal?.throwIfAborted()
    const key = concatBytes(this.#taken, entry.key.subarray(this.#jobs.length))
    // Tells whose claim is there when the first answer has got lost.
    const token = newId(this.#db.clock)
    const txn = {
      compares: [compare.exists(entry.key), compare.missing(key)],
      success: [op.put(key, token, { lease })],
      failure: [op.get(key)],
    }
    // The signal does not cancel the request: a canceled claim could be applied after it has been withdrawn.
    const claiming = again(this.#db, () => this.#sendClaim(txn, lease), undefined)
    const { succeeded, results } = await unlessAborted(claiming, signal).catch((error: unknown) => {
      this.#withdraw(claiming, key, token, lease).catch(() => undefined)
      throw error
    })
    const [found] = results
    const claim = found?.kind === 'range' ? found.entries[0] : undefined
    if (!succeeded && claim?.text() !== token) return null
    return new Job(this.#db, entry, { key, token, end: use.end }, lease.signal)
  }

  /** An attempt without a response may be applied at any time, even after its job was given back. */
  async #sendClaim(txn: Txn, lease: Lease): Promise<TxnResult> {
    try {
      return await this.#db.txn(txn)
    } catch (error) {
      if (isIndeterminate(error)) this.#lease.retire(lease)
      throw error
    }
  }

  /** A claim that no Job stands for would hide its job for as long as the lease is renewed. */
  async #withdraw(
    claiming: Promise<TxnResult>,
    key: Uint8Array,
    token: string,
    { signal }: Lease,
  ): Promise<void> {
    if (!(await claiming.then(() => true, isIndeterminate))) return
    const txn = { compares: [compare.value({ key }, '=', token)], success: [op.delete(key)] }
    await untilApplied(this.#db, txn, signal)
  }
}

/** Sends a transaction that is safe to repeat until it is answered or the client is closed. Rejects if the signal is aborted. */
async function untilApplied(db: Keyspace, txn: Txn, signal: AbortSignal): Promise<void> {
  const { clock } = db
  for (let failures = 1; ; failures++) {
    if (await db.txn(txn, { signal }).then(() => true, isClosedError)) return
    await sleep(clock, backoffMs(RETRY_DEFAULT, failures, clock.random()), signal)
  }
}

const idOf = (key: Uint8Array, folder: Uint8Array): string => toKeyString(key.subarray(folder.length))

const isIndeterminate = (error: unknown): boolean => error instanceof KvorumError && error.indeterminate

/** The key that hides a job, and its random value. Unlike a revision, the value does not repeat after a restore. */
interface Claim {
  readonly key: Uint8Array
  readonly token: string
  /** The claim no longer needs its lease. */
  readonly end: () => void
}

/** A job that this client has taken. No other worker can take it until it is released or its lease is lost. */
export class Job {
  readonly value: Uint8Array
  /** Aborted when the job's lease is lost, or its queue or client is closed. Another worker may then take the job. */
  readonly signal: AbortSignal
  readonly #db: Keyspace
  readonly #key: Uint8Array
  readonly #claim: Claim

  /** @internal */
  constructor(db: Keyspace, entry: Entry, claim: Claim, signal: AbortSignal) {
    this.value = entry.value
    this.signal = signal
    this.#db = db
    this.#key = entry.key
    this.#claim = claim
  }

  /** The value as UTF-8. */
  text(): string {
    return fromUtf8(this.value)
  }

  /**
   * Removes the finished job from the queue. Rejects with ERR_KV_LOCK_LOST if the job is still queued but this worker
   * no longer holds it.
   */
  async done(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    const txn = {
      compares: [this.#isOurs],
      success: [op.delete(this.#key), op.delete(this.#claim.key)],
      failure: [op.get(this.#key)],
    }
    const { succeeded, results } = await untilKnown(this.#db, txn, options.signal)
    this.#claim.end()
    const [left] = results
    if (succeeded || left?.kind !== 'range' || left.entries.length === 0) return
    throw new KvorumError('ERR_KV_LOCK_LOST', 'this worker no longer holds the job, so it stays in the queue')
  }

  /**
   * Returns the job to the queue. Has no effect if it is already done. If it rejects, the client keeps trying in the
   * background.
   */
  async release(): Promise<void> {
    const txn = { compares: [this.#isOurs], success: [op.delete(this.#claim.key)] }
    this.#claim.end()
    try {
      await untilKnown(this.#db, txn, undefined)
    } catch (error) {
      // Other jobs may keep the lease alive, and then the claim would never expire.
      untilApplied(this.#db, txn, this.signal).catch(() => undefined)
      throw error
    }
  }

  get #isOurs(): Comparison {
    return compare.value({ key: this.#claim.key }, '=', this.#claim.token)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }
}
