import type { Overview } from '../overview/overview.js'

export const CLOCK_QUESTION = 'clock'

/** Answers take a while, so less than this is no difference. */
const TOLERANCE_MS = 1_500
const COMPARE_MS = 10_000

interface Comparison {
  /** On the monotonic clock. */
  readonly at: number
  readonly time: number
  readonly offset: number
}

/**
 * The time that most members agree on. A member that went by a wrong clock would date revisions too early, and whoever asks for the
 * moment before a mistake would get the mistake.
 */
export class ClusterClock {
  readonly #members: Pick<Overview, 'askEach'>
  readonly #own: () => number
  #last: Comparison | null = null

  constructor(members: Pick<Overview, 'askEach'>, own: () => number = Date.now) {
    this.#members = members
    this.#own = own
  }

  /** Of the moment of the call, in milliseconds since 1970. */
  async now(): Promise<number> {
    const [at, time] = [performance.now(), this.#own()]
    const last = this.#last
    if (last !== null && holds(last, at, time)) return time + last.offset
    const told = await this.#members.askEach<number>(CLOCK_QUESTION)
    // This process has stalled: the answers are of a later time.
    if (performance.now() - at >= TOLERANCE_MS) return time + (last?.offset ?? 0)
    const clocks = told.flatMap(({ value }) => value ?? []).sort((a, b) => a - b)
    // Of two the later one: that errs towards an older state.
    const difference = (clocks[clocks.length >> 1] ?? time) - time
    const offset = Math.abs(difference) < TOLERANCE_MS ? 0 : difference
    this.#last = { at, time, offset }
    return time + offset
  }
}

/** It is recent, and this member's clock has not been set since. */
const holds = (last: Comparison, at: number, time: number): boolean =>
  at - last.at < COMPARE_MS && Math.abs(time - last.time - (at - last.at)) < TOLERANCE_MS
