import type { Clock } from '../clock.js'

/** A callback may be slow, or wait for another transaction, and the cluster may be down. Then all who wait go on without a turn. */
const TURN_MS_MAX = 1_000

/** A place in the lines of some keys. */
export class Turn {
  /** Resolves when those ahead have left, with whether one of them took too long. Null: nobody is ahead. */
  readonly reached: Promise<boolean> | null
  /** The same for those behind. */
  readonly left: Promise<boolean>
  #leave!: (isLate: boolean) => void
  #isOver = false
  #stopTimer: (() => void) | null = null

  constructor(ahead: readonly Turn[], clock: Clock) {
    const reached = Promise.all(ahead.map(({ left }) => left)).then(late => late.includes(true))
    const left = new Promise<boolean>(resolve => (this.#leave = resolve))
    this.reached = ahead.length === 0 ? null : reached
    this.left = reached.then(async isLate => {
      if (isLate) this.end()
      if (!this.#isOver) this.#stopTimer = clock.timer(TURN_MS_MAX, () => this.end(true))
      return (await left) || isLate
    })
  }

  get isOver(): boolean {
    return this.#isOver
  }

  end(isLate = false): void {
    this.#isOver = true
    this.#stopTimer?.()
    this.#leave(isLate)
  }
}

/**
 * Transactions that read and change the same key cannot commit together. After a conflict, those of one client therefore retry
 * one after the other, oldest first. If they all tried again, their failures would keep the cluster busy.
 */
export class RetryLines {
  readonly #last = new Map<string, Turn>()

  enter(keys: readonly string[], clock: Clock): Turn {
    const turn = new Turn(
      keys.flatMap(key => this.#last.get(key) ?? []),
      clock,
    )
    for (const key of keys) this.#last.set(key, turn)
    void turn.left.then(() => {
      for (const key of keys) if (this.#last.get(key) === turn) this.#last.delete(key)
    })
    return turn
  }
}
