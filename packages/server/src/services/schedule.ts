/** Something that is done again and again. */
export interface Recurring {
  /** Never rejects. */
  readonly run: () => Promise<void>
  readonly intervalMs: () => number
}

/** Runs each at its interval, at most so many of them at a time; the others wait for their turn. */
export class Schedule {
  readonly #atOnceMax: number
  readonly #late: (waitedMs: number) => void
  /** With what each waits for; null: it is under way, or about to be. */
  readonly #timers = new Map<Recurring, NodeJS.Timeout | null>()
  /** With the time at which each became due. */
  readonly #waiting = new Map<Recurring, number>()
  #underWay = 0

  /** `late` hears of each that has waited for its turn longer than its interval. */
  constructor(atOnceMax: number, late: (waitedMs: number) => void) {
    this.#atOnceMax = atOnceMax
    this.#late = late
  }

  get size(): number {
    return this.#timers.size
  }

  /** Runs it as soon as there is room, and then at its interval. */
  add(recurring: Recurring): void {
    this.#timers.set(recurring, null)
    this.#due(recurring)
  }

  /** What is under way ends by itself. */
  remove(recurring: Recurring): void {
    clearTimeout(this.#timers.get(recurring) ?? undefined)
    this.#timers.delete(recurring)
    this.#waiting.delete(recurring)
  }

  clear(): void {
    for (const recurring of [...this.#timers.keys()]) this.remove(recurring)
  }

  #due(recurring: Recurring): void {
    this.#waiting.set(recurring, performance.now())
    this.#fill()
  }

  #fill(): void {
    for (const [recurring, dueAt] of this.#waiting) {
      if (this.#underWay >= this.#atOnceMax) return
      this.#waiting.delete(recurring)
      const waitedMs = performance.now() - dueAt
      if (waitedMs > recurring.intervalMs()) this.#late(waitedMs)
      void this.#run(recurring)
    }
  }

  async #run(recurring: Recurring): Promise<void> {
    const begun = performance.now()
    this.#underWay++
    try {
      await recurring.run()
    } finally {
      this.#underWay--
      const left = recurring.intervalMs() - (performance.now() - begun)
      if (this.#timers.has(recurring))
        this.#timers.set(recurring, setTimeout(() => this.#due(recurring), Math.max(0, left)).unref())
      this.#fill()
    }
  }
}
