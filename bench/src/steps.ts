/** The steps of a measurement and all that failed in them, in order: a later error often only follows from the first. */
export class Steps {
  #current = 'the start'
  readonly #failures: { readonly line: string; readonly error: unknown }[] = []

  get haveFailed(): boolean {
    return this.#failures.length > 0
  }

  /** Null: it failed, or was left out because something else had. */
  async take<Value>(name: string, work: () => Promise<Value>): Promise<Value | null> {
    if (this.haveFailed) return null
    this.#current = name
    return this.beside('the step', work)
  }

  /** For work that goes on during the steps. Null: it failed, which counts for the step in which it began. */
  async beside<Value>(what: string, work: () => Promise<Value>): Promise<Value | null> {
    const step = this.#current
    const begun = performance.now()
    try {
      return await work()
    } catch (error) {
      const ms = Math.round(performance.now() - begun)
      this.#failures.push({ line: `${step}: ${what} failed after ${ms} ms: ${String(error)}`, error })
      return null
    }
  }

  /** Throws if anything has failed. `more` says what else may explain it. */
  check(more: () => string): void {
    const [first] = this.#failures
    if (first === undefined) return
    throw new Error([...this.#failures.map(({ line }) => line), more()].join('\n'), { cause: first.error })
  }
}
