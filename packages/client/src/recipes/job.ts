import { fromUtf8 } from '@kvorum/model'
import type { Entry } from '../entry.js'
import { KvorumError } from '../error.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { checkNames } from '../optionNames.js'
import { compare, op } from '../txn.js'
import { unclaim, untilApplied } from './bid.js'
import { untilKnown } from './place.js'
import { giveBack } from './revoke.js'

/** The key that hides a job, and its random value. */
interface Claim {
  readonly key: Uint8Array
  readonly token: string
  readonly lease: Lease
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
  #isClaimGone = false

  /** @internal */
  constructor(db: Keyspace, entry: Entry, claim: Claim) {
    this.value = entry.value
    this.signal = claim.lease.signal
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
   * no longer holds it. It has no timeout: while the cluster gives no answer, it keeps trying until the signal is aborted.
   */
  async done(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkNames('signalOnly', options)
    const txn = {
      compares: [compare.value({ key: this.#claim.key }, '=', this.#claim.token)],
      success: [op.delete(this.#key), op.delete(this.#claim.key)],
      failure: [op.get(this.#key)],
    }
    const { succeeded, results } = await untilKnown(this.#db, txn, options.signal)
    this.#isClaimGone = true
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
    const txn = unclaim(this.#claim.key, this.#claim.token)
    this.#claim.end()
    try {
      await giveBack(this.#db.clock, async () => void (await this.#db.txn(txn)))
      this.#isClaimGone = true
    } catch (error) {
      // Other jobs may keep the lease alive, and then the claim would never expire.
      untilApplied(this.#db, txn, this.#claim.lease).catch(() => undefined)
      throw error
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#isClaimGone ? Promise.resolve() : this.release()
  }
}
