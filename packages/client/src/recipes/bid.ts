import { utf8 } from '@kvorum/model'
import { backoffMs, RETRY_DEFAULT } from '../backoff.js'
import { newId, sleep } from '../clock.js'
import { inDoubt, isClosedError, isIndeterminate, KvorumError } from '../error.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { compare, op, type OperationResult, type Txn } from '../txn.js'
import { untilKnown } from './place.js'

/** Each counts as two operations and one level of nesting. The bid's fence and each `fenced` add a level; servers allow 16. */
export const candidatesMax = (db: Keyspace): number => Math.min(14, 15 - db.fences)

/** A job that was free a moment ago. */
export interface Candidate {
  readonly job: Uint8Array
  /** The key that hides the job from other workers. */
  readonly claim: Uint8Array
}

/**
 * One attempt to claim the first of some jobs that is still free. The server chooses the job, so workers that ask at the same time
 * get different ones.
 */
export class Bid {
  /** The value of the claim. Unlike a revision, it does not repeat after a restore. */
  readonly token: string
  readonly #db: Keyspace
  readonly #candidates: readonly Candidate[]
  readonly #lease: Lease
  /** The bid has no effect once this key exists. It looks like the claim on a job that is gone. */
  readonly #fence: Uint8Array

  /** `claimOf`: the key of the claim on the job with this id. */
  constructor(
    db: Keyspace,
    candidates: readonly Candidate[],
    lease: Lease,
    claimOf: (id: Uint8Array) => Uint8Array,
  ) {
    this.token = newId(db.clock)
    this.#db = db
    this.#candidates = candidates
    this.#lease = lease
    this.#fence = claimOf(utf8(this.token))
  }

  /** Resolves with the place of the job among the candidates, or -1 if it has claimed none. */
  async place(wasUnanswered: () => void): Promise<number> {
    const txn = { compares: [compare.missing(this.#fence)], success: [op.txn(this.#firstFree(0))] }
    try {
      return placeIn((await this.#db.txnWithoutSession(txn)).results[0], 0)
    } catch (error) {
      if (!isIndeterminate(error)) throw error
      wasUnanswered()
      return this.#settle().catch((failure: unknown) => Promise.reject(inDoubt(failure)))
    }
  }

  #firstFree(from: number): Txn {
    const { job, claim } = this.#candidates[from]!
    return {
      compares: [compare.exists(job), compare.missing(claim)],
      success: [op.put(claim, this.token, { lease: this.#lease })],
      failure: from + 1 < this.#candidates.length ? [op.txn(this.#firstFree(from + 1))] : [],
    }
  }

  /** A bid without a response cannot be sent again, because it might claim a second job. It is cut off, and its claim looked up. */
  async #settle(): Promise<number> {
    const claims = this.#candidates.map(({ claim }) => op.get(claim))
    const success = [...claims, op.put(this.#fence, '', { lease: this.#lease })]
    const { results } = await untilKnown(this.#db, { success }, undefined)
    return results.findIndex(result => result.kind === 'range' && result.entries[0]?.text() === this.token)
  }

  /** Gives back whatever it has claimed. A claim that no Job stands for would hide its job for as long as the lease is renewed. */
  withdraw(): Promise<void> {
    const success = this.#candidates.map(({ claim }) => op.txn(unclaim(claim, this.token)))
    return untilApplied(this.#db, { success }, this.#lease)
  }
}

function placeIn(result: OperationResult | undefined, place: number): number {
  if (result?.kind !== 'txn') return -1
  return result.succeeded ? place : placeIn(result.results[0], place + 1)
}

/** Deletes the claim if it is still the one with this token. */
export const unclaim = (key: Uint8Array, token: string): Txn => ({
  compares: [compare.value({ key }, '=', token)],
  success: [op.delete(key)],
})

/**
 * Repeats a transaction that deletes claims until it is applied or the client is closed. A refusal is final only once their lease is
 * left to expire. Rejects if the lease is lost.
 */
export async function untilApplied(db: Keyspace, txn: Txn, lease: Lease): Promise<void> {
  const { clock } = db
  const { signal } = lease
  const isLast = (error: unknown): boolean => isClosedError(error) || (lease.isReleased && isRefusal(error))
  for (let failures = 1; ; failures++) {
    if (await db.txn(txn, { signal }).then(() => true, isLast)) return
    await sleep(clock, backoffMs(RETRY_DEFAULT, failures, clock.random()), signal)
  }
}

const isRefusal = (error: unknown): boolean =>
  error instanceof KvorumError && !error.retryable && !error.indeterminate
