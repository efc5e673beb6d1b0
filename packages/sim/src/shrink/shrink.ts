import { isDeepStrictEqual } from 'node:util'
import { SECOND, type Micros } from '../determinism/schedule.js'
import { planRun, type Strike } from '../plan/plan.js'
import { SIMPLIFICATIONS } from '../plan/simplifications.js'
import type { Scenario } from './scenario.js'

export interface Outcome {
  readonly failure: string | null
  readonly time: Micros
  readonly strikes: readonly Strike[]
}

export interface ShrinkHost {
  run(scenario: Scenario): Outcome
  /** Called with every smaller scenario that still fails. */
  improved(scenario: Scenario): void
}

/** The invariant, demand or assertion that failed, without the facts of one run. */
export function kindOfFailure(failure: string): string {
  const [first = '', second = '', third = ''] = failure.split('\n')[0]!.split(': ')
  if (/^I\d/.test(first)) return first
  const detail = first === 'no progress' ? second : second.endsWith('Error') ? third : ''
  return `${first} ${detail}`.replace(/\d+/g, 'N')
}

/**
 * Takes things out of a failing scenario for as long as it fails in the same way. The result is a local minimum: without any
 * one of its faults, or with any one more simplification, that failure is gone.
 */
export function shrink(failing: Scenario, host: ShrinkHost): Scenario {
  const shrinker = new Shrinker(failing, host)
  for (let before: Scenario | null = null; before !== shrinker.best;) {
    before = shrinker.best
    shrinker.shorten()
    shrinker.simplify()
    shrinker.dropFaults()
  }
  return shrinker.best
}

class Shrinker {
  best: Scenario
  readonly #host: ShrinkHost

  constructor(failing: Scenario, host: ShrinkHost) {
    this.best = failing
    this.#host = host
  }

  /** Bisects the length of the phase with faults, in whole seconds. */
  shorten(): void {
    for (let least = 0; least < this.best.virtualSeconds;) {
      const virtualSeconds = Math.floor((least + this.best.virtualSeconds) / 2)
      if (!this.#attempt({ virtualSeconds })) least = virtualSeconds + 1
    }
  }

  simplify(): void {
    for (const name of SIMPLIFICATIONS) {
      const { best } = this
      const simplified = [...best.simplified, name]
      if (!isDeepStrictEqual(planRun(best.seed, best), planRun(best.seed, { ...best, simplified })))
        this.#attempt({ simplified })
    }
  }

  /** All at once, then halves, quarters and so on, down to single faults. */
  dropFaults(): void {
    for (let size = this.best.faults.length; size > 0; size >>= 1)
      for (let at = 0; at < this.best.faults.length;) {
        const faults = this.best.faults.filter((_, i) => i < at || i >= at + size)
        if (!this.#attempt({ faults })) at += size
      }
  }

  #attempt(change: Partial<Scenario>): boolean {
    const candidate = { ...this.best, ...change }
    const { failure, time, strikes } = this.#host.run(candidate)
    if (failure === null || kindOfFailure(failure) !== kindOfFailure(this.best.failure)) return false
    // Nothing that comes after the failure is needed.
    const virtualSeconds = Math.min(candidate.virtualSeconds, Math.ceil(time / SECOND))
    this.best = { ...candidate, virtualSeconds, failure, faults: strikes }
    this.#host.improved(this.best)
    return true
  }
}
