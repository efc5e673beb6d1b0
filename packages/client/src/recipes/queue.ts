import { concatBytes, equalBytes, toKeyString, utf8 } from '@kvorum/model'
import { newId } from '../clock.js'
import { isIndeterminate, KvorumError } from '../error.js'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { linkSignals, unlessAborted } from '../linkedSignal.js'
import { wholeNumber } from '../numbers.js'
import { checkNames } from '../optionNames.js'
import { compare, op } from '../txn.js'
import type { WatchEvent } from '../watch.js'
import { Backlog } from './backlog.js'
import { Bid, candidatesMax } from './bid.js'
import { nextChange } from './changes.js'
import { Contention } from './contention.js'
import { Job } from './job.js'
import { OneAtATime } from './oneAtATime.js'
import { folderOf } from './place.js'
import { SharedLease, type LeaseUse } from './sharedLease.js'
import { isOutage, outlast, UNTIL_ANSWERED } from './untilAnswered.js'

export interface QueueOptions {
  /** Seconds until other workers can take this client's jobs if it crashes or loses its connection. Default: 10. */
  readonly ttl?: number
}

const TTL_DEFAULT = 10
/** The number of candidates in a bid while there are no rivals. */
const CANDIDATES_MIN = 2
/** The maximum number of `take` calls that share one search. */
const TAKES_MAX = 128

interface Wait {
  readonly signal?: AbortSignal
}

/** Free jobs that no take of this object has gone for yet, oldest first. */
interface Found {
  /** The number of the search. */
  readonly search: number
  readonly jobs: Uint8Array[]
}

/**
 * A first-in, first-out job queue. A job that has been taken stays in the queue, hidden from other workers, until it is
 * marked `done`. If its worker releases it or crashes, another worker can take it, so each job is processed at least
 * once.
 *
 * Keep the queue object, and let the workers of a process share it. To find the oldest job, the server sorts them all,
 * so the object remembers the first thousand of a long queue. Its concurrent `take` calls share a search, and claim
 * different jobs. Separate objects compete, and one that keeps losing pauses for up to two seconds, even if a job is
 * free. The servers' `--max-txn-ops` must be at least 32.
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
  /** Concurrent calls of `take` share a search, and then each goes for another job. */
  readonly #takes = new OneAtATime()
  #searches = 0
  /** How many waits for a job have ended. All takes in the line wait along with the first. */
  #waits = 0
  #found: Found = { search: 0, jobs: [] }
  /** Resolves when the takes since the last search have their jobs, or have failed. */
  #claimed: Promise<void> = Promise.resolve()
  /** How many candidates a bid has. */
  #width = CANDIDATES_MIN
  /** Shared by all jobs that were taken through this object. */
  readonly #lease: SharedLease
  /** Ends the takes that began since the last `close`. */
  #closing = new AbortController()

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
    checkNames('signalOnly', options)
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
   * Takes the oldest available job, waiting until there is one. It can fail like any call at first; once it is waiting,
   * it outlasts any outage. If it rejects while it is claiming a job, that job is returned to the queue in the background.
   */
  async take(options: { readonly signal?: AbortSignal } = {}): Promise<Job> {
    checkNames('wait', options)
    const waits = this.#waits
    const hasWaited = (): boolean => this.#waits > waits
    // A bid that fails is withdrawn, so the next one cannot leave this take with two jobs.
    const willPass = (error: unknown): boolean => hasWaited() && (isOutage(error) || isLeaseGone(error))
    const { signal, unlink } = linkSignals(options.signal, this.#closing.signal)
    return outlast(this.#db, () => this.#take({ signal }, hasWaited), signal, willPass).finally(unlink)
  }

  async #take(options: Wait, hasWaited: () => boolean): Promise<Job> {
    const contention = new Contention(this.#db)
    for (;;) {
      const [searched, queuedAt] = [this.#searches, this.#db.clock.now()]
      const { claiming } = await this.#takes.run(async () => {
        contention.wasIdleSince(queuedAt)
        // An earlier search would not know of jobs that were released before this call.
        const isFound = this.#found.search > searched && this.#found.jobs.length > 0
        if (!isFound) this.#found = await this.#untilFound(contention, options, hasWaited)
        return { claiming: this.#claimNext(options) }
      }, options.signal)
      const job = await claiming
      if (job !== null) return job
      await contention.pause(options.signal)
    }
  }

  async #untilFound(contention: Contention, wait: Wait, hasWaited: () => boolean): Promise<Found> {
    // Until then their jobs would look free.
    await unlessAborted(this.#claimed, wait.signal)
    for (let wasWoken = false; ; wasWoken = !wasWoken) {
      const search = ++this.#searches
      const call = hasWaited() ? { ...wait, ...UNTIL_ANSWERED } : wait
      const taken = await this.#db.range({ prefix: this.#taken }, { ...call, keysOnly: true })
      const names = new Set(taken.entries.map(({ key }) => idOf(key, this.#taken)))
      const isFree = (key: Uint8Array): boolean => !names.has(idOf(key, this.#jobs))
      const wanted = Math.min(this.#takes.size, TAKES_MAX) + this.#width - 1
      const jobs = await this.#backlog.free(isFree, names.size, wanted, call)
      if (jobs.length > 0) return { search, jobs }
      if (wasWoken) await contention.pause(wait.signal)
      else await contention.whileIdle(this.#untilOffered(taken.revision + 1, wait.signal))
    }
  }

  /** Waits until a job is added or released. */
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
    return nextChange(this.#db, { prefix: this.#folder }, from, signal, undefined, offers).finally(
      () => this.#waits++,
    )
  }

  /**
   * Releases all unfinished jobs that were taken through this object, and aborts their signals. Pending `take` calls
   * reject with ERR_KV_CLOSED. The object stays usable.
   */
  close(): Promise<void> {
    const reason = new KvorumError('ERR_KV_CLOSED', 'the queue is closed')
    this.#closing.abort(reason)
    this.#closing = new AbortController()
    return this.#lease.close(reason)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Resolves with null if other workers were quicker. */
  #claimNext(wait: Wait): Promise<Job | null> {
    const { jobs } = this.#found
    const use = this.#lease.use()
    const claiming = this.#claim(use, jobs.slice(0, this.#width), wait)
    jobs.shift()
    const ended = claiming.then(job => job ?? use.end(), use.end)
    this.#claimed = Promise.all([this.#claimed, ended]).then(() => undefined)
    return claiming
  }

  async #claim(use: LeaseUse, jobs: readonly Uint8Array[], wait: Wait): Promise<Job | null> {
    const lease = await unlessAborted(use.lease, wait.signal)
    wait.signal?.throwIfAborted()
    const claimOf = (id: Uint8Array): Uint8Array => concatBytes(this.#taken, id)
    const candidates = jobs.map(job => ({ job, claim: claimOf(job.subarray(this.#jobs.length)) }))
    const bid = new Bid(this.#db, candidates, lease, claimOf)
    // The signal does not cancel the request: a canceled bid could be applied after it has been withdrawn.
    const placing = bid.place(() => this.#lease.retire(lease))
    let job: Job | null = null
    try {
      const place = await unlessAborted(placing, wait.signal)
      this.#adapt(place)
      const won = candidates[place]
      // Null if somebody has deleted it by hand.
      const entry = won === undefined ? null : await this.#db.get(won.job, wait)
      // The lease may have run out in the meantime, and another worker may have the job by now.
      if (entry !== null && !lease.signal.aborted)
        job = new Job(this.#db, entry, { key: won!.claim, token: bid.token, lease, end: use.end })
      return job
    } finally {
      if (job === null) withdraw(bid, placing).catch(() => undefined)
    }
  }

  /** Many candidates make a bid expensive, and only help if rivals take the first ones. */
  #adapt(place: number): void {
    this.#width = Math.max(place === 0 ? this.#width - 1 : candidatesMax(this.#db), CANDIDATES_MIN)
  }
}

async function withdraw(bid: Bid, placing: Promise<number>): Promise<void> {
  if (await placing.then(place => place >= 0, isIndeterminate)) await bid.withdraw()
}

const isLeaseGone = (error: unknown): boolean =>
  error instanceof KvorumError && error.code === 'ERR_KV_LEASE_NOT_FOUND'

const idOf = (key: Uint8Array, folder: Uint8Array): string => toKeyString(key.subarray(folder.length))
