import { KvorumError } from '@kvorum/client'
import { Recorder, type History } from '@kvorum/sim'
import type { Findings } from './workload.js'

const CALLS_MAX = 150
/** Each write with an unknown outcome can double the search for a linearization. */
const UNKNOWN_MAX = 4

/** The history of a few keys that no other round uses. */
export class Round<Op, Result> {
  readonly number: number
  readonly #recorder = new Recorder<Op, Result>(() => performance.now())
  #calls = 0
  #unknown = 0

  constructor(number: number) {
    this.number = number
  }

  get isFull(): boolean {
    return this.#calls >= CALLS_MAX || this.#unknown >= UNKNOWN_MAX
  }

  get history(): History<Op, Result> {
    return this.#recorder.history()
  }

  /** `send` returns null if the operation had no effect. Errors are recorded and passed on. */
  async record(op: Op, send: () => Promise<Result | null>): Promise<Result | null> {
    // Every call counts as a client of its own: real time already orders the calls of one loop.
    const id = this.#recorder.call(this.#calls++, op)
    try {
      const result = await send()
      if (result === null) this.#recorder.fail(id)
      else this.#recorder.ok(id, result)
      return result
    } catch (error) {
      if (error instanceof KvorumError && !error.indeterminate) this.#recorder.fail(id)
      else this.#unknown++
      throw error
    }
  }
}

/** Moves on to new keys regularly, so the cost of checking grows only linearly with the length of a run. */
export class Rounds<Op, Result> {
  readonly all: Round<Op, Result>[] = []

  current(): Round<Op, Result> {
    if (this.all.at(-1)?.isFull ?? true) this.all.push(new Round(this.all.length))
    return this.all.at(-1)!
  }

  findings(check: (history: History<Op, Result>) => Iterable<string>): Findings {
    const history = this.all.map(round => round.history)
    return {
      checked: history.flat().filter(({ outcome }) => outcome === 'ok').length,
      problems: history.flatMap((calls, round) =>
        [...check(calls)].map(problem => `round ${round}: ${problem}`),
      ),
      history,
    }
  }
}
