import { IdMap } from '@kvorum/model'
import { closedError, inDoubt, KvorumError } from './error.js'
import { follow, unfollow, type Follower } from './linkedSignal.js'

/** One call that is under way. */
export interface PendingCall {
  /** Set once the call is given up; nothing more needs to be done for it. */
  aborted: { readonly reason: unknown } | null
  /** What gives up the attempt that is out; null between attempts. */
  cancel: (() => void) | null
  /** A write has been sent, and is not known to have been refused. */
  mayHaveEffect: boolean
}

/**
 * A class, not a literal. V8 sees that literals of calls live long, and from then on makes them in the old generation, where
 * each would keep all that belongs to its call alive until the next full collection.
 */
class Running implements PendingCall {
  aborted: PendingCall['aborted'] = null
  cancel: PendingCall['cancel'] = null
  mayHaveEffect = false
  readonly #fail: (reason: unknown) => void

  constructor(fail: (reason: unknown) => void) {
    this.#fail = fail
  }

  /** Rejects, and gives up what is out. */
  abort(reason: unknown): void {
    this.#fail(reason)
    this.aborted = { reason }
    this.cancel?.()
  }
}

/**
 * The calls of one client: bounded in number, and given up together when the client closes, or one by one by
 * their signals. No listeners on one signal, which are slow to remove by the thousand.
 */
export class PendingCalls {
  readonly #max: number
  readonly #calls = new IdMap<Running>()
  #last = 0
  #closed: { readonly cause: Error | undefined } | null = null

  constructor(max: number) {
    this.#max = max
  }

  /** Rejects with the signal's reason as soon as it is aborted, whatever the task is waiting for. */
  run<Value>(signal: AbortSignal | undefined, task: (call: PendingCall) => Promise<Value>): Promise<Value> {
    if (this.#closed !== null) return Promise.reject(closedError('notApplied', this.#closed.cause))
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error)
    if (this.#calls.size >= this.#max) {
      const text = `${this.#max} calls are already in flight; retry later or raise inFlightMax`
      return Promise.reject(new KvorumError('ERR_KV_TOO_MANY_REQUESTS', text, { retryable: true }))
    }
    return new Promise<Value>((resolve, reject) => {
      const id = (this.#last = (this.#last + 1) % 2 ** 31)
      const fail = (reason: unknown): void => {
        release()
        reject(reason as Error)
      }
      const call = new Running(fail)
      const follower: Follower | null =
        signal === undefined || signal === null
          ? null
          : { abort: (reason: unknown) => call.abort(call.mayHaveEffect ? inDoubt(reason) : reason) }
      const release = (): void => {
        this.#calls.delete(id)
        if (follower !== null) unfollow(signal!, follower)
      }
      this.#calls.set(id, call)
      if (follower !== null) follow(signal!, follower)
      task(call).then(value => {
        release()
        resolve(value)
      }, fail)
    })
  }

  close(cause?: Error): void {
    this.#closed = { cause }
    for (const [, call] of this.#calls.entries())
      call.abort(closedError(call.mayHaveEffect ? 'unknown' : 'notApplied', cause))
  }
}
