import type { CallKind } from '../classify.js'
import type { Target } from '../endpoint.js'

/** Of servers that are as good as each other, the one that suits a call; null: any of them. */
export type Suits = (among: readonly Target[], kind: CallKind) => Target | null

/** One call on its way, over all its attempts: where it would best go, and where it went. */
export class Route {
  readonly kind: CallKind
  suits: Suits | null = null
  /** Servers that are left out as long as there are others. */
  isUnfit: ((target: Target) => boolean) | null = null
  /** Learners answer it, too. */
  mayBeOld = false
  /** It reads one key, which any server may answer: it can go where other calls are going. */
  mayJoin = false
  /** Sent beside the request. */
  headers: Readonly<Record<string, string>> | null = null
  /** Whom the last attempt went to. */
  target: Target | null = null
  #sentAt = 0
  #isOver = false

  constructor(kind: CallKind) {
    this.kind = kind
  }

  /** An attempt; the one before has failed. */
  goesTo(target: Target): void {
    // A call that was given up may still have been waiting for a connection.
    if (this.#isOver) return
    this.target?.standing.gaveUp()
    this.target = target
    this.#sentAt = target.standing.sent()
  }

  ends(isAnswered: boolean): void {
    this.#isOver = true
    if (isAnswered) this.target?.standing.answered(this.kind, this.#sentAt)
    else this.target?.standing.gaveUp()
  }
}
