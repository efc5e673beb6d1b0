/** A revision that was the source's newest at a time. */
export interface Sighting {
  readonly revision: number
  readonly at: number
}

/** More are not kept while the mirror is behind: it then seems further behind than it is. */
const SIGHTINGS_MAX = 10_000

/**
 * How far a mirror is behind, in time. When a change arrives says nothing about that, as it may have waited in a backlog. So the
 * source is asked for its revision now and then, and the mirror is as new as the last of these that it has copied.
 */
export class Lag {
  #ahead: Sighting[] = []

  saw(sighting: Sighting): void {
    if (this.#ahead.length < SIGHTINGS_MAX) this.#ahead.push(sighting)
  }

  /** Everything up to `revision` is copied: the newest sighting that this covers; null: no newer one than before. */
  reached(revision: number): Sighting | null {
    let covered: Sighting | null = null
    while (this.#ahead[0] !== undefined && this.#ahead[0].revision <= revision) covered = this.#ahead.shift()!
    return covered
  }
}
