import type { Clock } from '../clock.js'
import type { Target } from '../endpoint.js'
import { METHODS } from '../method.js'
import type { Ask } from './ask.js'
import { isAnswer } from './probe.js'

/** Networks change seldom. */
const MEASURED_MS = 10_000

interface Distance {
  /** Infinity: it has not answered. */
  ms: number
  measuredAt: number
}

/**
 * How far away servers are: what a question takes that each can answer by itself. Other calls do not tell that, because a server
 * near by may have to ask one that is far away. Measured beside the calls that want to know.
 */
export class Distances {
  readonly #known = new WeakMap<Target, Distance>()
  readonly #ask: Ask
  readonly #clock: Clock

  constructor(ask: Ask, clock: Clock) {
    this.#ask = ask
    this.#clock = clock
  }

  /** Null: that is not known yet. */
  nearest(among: readonly Target[]): Target | null {
    let best: Target | null = null
    let least = Infinity
    for (const target of among) {
      const ms = this.#to(target)
      if (ms >= least) continue
      best = target
      least = ms
    }
    return best
  }

  #to(target: Target): number {
    const now = this.#clock.now()
    const known = this.#known.get(target)
    if (known !== undefined && now - known.measuredAt < MEASURED_MS) return known.ms
    const next = { ms: known?.ms ?? Infinity, measuredAt: now }
    this.#known.set(target, next)
    void this.#measure(target, next)
    return next.ms
  }

  async #measure(target: Target, distance: Distance): Promise<void> {
    const askedAt = this.#clock.now()
    const isAnswered = await this.#ask(target, METHODS.status, {}).then(() => true, isAnswer)
    distance.ms = isAnswered ? this.#clock.now() - askedAt : Infinity
  }
}
