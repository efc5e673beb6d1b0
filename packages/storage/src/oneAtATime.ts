/** Runs jobs in order. One that finds no other under way begins at once; a failure is only its own caller's. */
export class OneAtATime {
  #last: Promise<void> = Promise.resolve()
  #open = 0

  /** `job` must reject, not throw. */
  run<Value>(job: () => Promise<Value>): Promise<Value> {
    const done = this.#open++ === 0 ? job() : this.#last.then(job)
    this.#last = done.then(this.#ended, this.#ended)
    return done
  }

  /** Resolves when all jobs so far have ended. */
  idle(): Promise<void> {
    return this.#last
  }

  readonly #ended = (): void => {
    this.#open--
  }
}
