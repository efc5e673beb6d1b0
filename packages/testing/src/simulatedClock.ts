import { inspect } from 'node:util'
import { KvorumError, sleep, type Clock } from '@kvorum/client'
import { MILLISECOND, type Micros, type Schedule } from '@kvorum/sim'

/** The wall-clock time at which every simulation starts: 14 November 2023. */
export const BEGINNING_MS = 1_700_000_000_000

/**
 * The clock of a simulation. It stands still while any code is ready to run, and jumps ahead when everything is
 * waiting.
 */
export class SimulatedClock implements Clock {
  /** Returns a random number in [0, 1), derived from the seed. */
  readonly random: () => number
  readonly #schedule: Schedule
  /** What is due at one moment comes in the order in which it was asked for, as with timers of Node.js. */
  readonly #due = new Map<Micros, Set<() => void>>()

  /** @internal */
  constructor(schedule: Schedule, random: () => number) {
    this.#schedule = schedule
    this.random = random
  }

  /** Milliseconds since the simulation began. */
  now(): number {
    return this.#schedule.now / MILLISECOND
  }

  /** Returns the simulated date and time. Use it instead of `new Date()`. */
  date(): Date {
    return new Date(BEGINNING_MS + this.now())
  }

  /**
   * Calls `callback` once after `ms` simulated milliseconds, and returns a function that cancels the timer. Use it
   * instead of `setTimeout`. If the callback throws or rejects, the simulation fails.
   */
  timer(ms: number, callback: () => unknown): () => void {
    const time = this.#schedule.now + Math.max(1, Math.round(ms * MILLISECOND))
    if (Number.isNaN(time))
      throw new KvorumError(
        'ERR_KV_INVALID_ARGUMENT',
        `the first argument of clock.timer and clock.sleep must be a number of milliseconds, not ${inspect(ms)}`,
      )
    // Simulated time never gets this far.
    if (time > Number.MAX_SAFE_INTEGER) return () => undefined
    const due = this.#due.get(time) ?? this.#begin(time)
    const act = (): void => {
      Promise.resolve(callback()).catch((error: unknown) => this.#fail(error))
    }
    due.add(act)
    return () => due.delete(act)
  }

  /** Resolves after `ms` simulated milliseconds. Rejects with the signal's reason if it is aborted first. */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return sleep(this, ms, signal)
  }

  /** Thrown in an event, the error gets the seed and the history. */
  #fail(error: unknown): void {
    this.#schedule.at(this.#schedule.now, 'timer', () => {
      throw error
    })
  }

  #begin(time: Micros): Set<() => void> {
    const due = new Set<() => void>()
    this.#due.set(time, due)
    const next = (): void => {
      const [first] = due
      if (first !== undefined) due.delete(first)
      if (due.size > 0) this.#schedule.at(time, 'timer', next)
      else this.#due.delete(time)
      first?.()
    }
    this.#schedule.at(time, 'timer', next)
    return due
  }
}
