import { refuse, type Result } from '@kvorum/model'

/**
 * Runs this member's changes of users and roles one at a time. Each change outdates the permission check of all others that are
 * under way, so sending them together would only make them fail and start over.
 */
export class ChangeQueue {
  readonly #waitMs: number
  readonly #now: () => number
  #last: Promise<unknown> = Promise.resolve()

  /** `now`: milliseconds of a clock that does not jump. */
  constructor(waitMs: number, now: () => number) {
    this.#waitMs = waitMs
    this.#now = now
  }

  /** Refuses without running `change` if its turn comes too late. */
  run<Value>(change: () => Promise<Result<Value>>): Promise<Result<Value>> {
    const deadline = this.#now() + this.#waitMs
    const result = this.#last.then(() => (this.#now() > deadline ? refuse('tooManyRequests') : change()))
    this.#last = result.catch(() => undefined)
    return result
  }
}
