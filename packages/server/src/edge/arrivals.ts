/** How long requests and new connections go first, in turn. */
const TURN_MS = 100
/** With this many accepted in a turn, new connections need no help. */
const PLENTY = 200

/**
 * Node accepts only one connection per round of the event loop. A busy member has few rounds, so when the clients of a failed
 * member come over, they would time out before they are accepted. While every round brings a connection, more must be waiting:
 * requests are then held back half of the time, which makes the rounds short.
 */
export class Arrivals {
  readonly #clock: () => number
  /** Null: no connections seem to be waiting. */
  #turn: { readonly endsAt: number; readonly goFirst: boolean; accepted: number } | null = null
  #hasAccepted = false

  constructor(clock: () => number = () => performance.now()) {
    this.#clock = clock
  }

  /** Whether requests should wait for a later round. */
  readonly goFirst = (): boolean => this.#turn?.goFirst === true

  readonly accepted = (): void => {
    if (this.#turn === null) {
      this.#begin(false)
      setImmediate(this.#endRound)
    }
    this.#turn!.accepted++
    this.#hasAccepted = true
  }

  #begin(goFirst: boolean): void {
    this.#turn = { endsAt: this.#clock() + TURN_MS, goFirst, accepted: 0 }
  }

  readonly #endRound = (): void => {
    if (!this.#hasAccepted) {
      this.#turn = null
      return
    }
    this.#hasAccepted = false
    const { endsAt, goFirst, accepted } = this.#turn!
    if (this.#clock() >= endsAt) this.#begin(!goFirst && accepted < PLENTY)
    setImmediate(this.#endRound)
  }
}
