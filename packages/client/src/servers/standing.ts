import type { CallKind } from '../classify.js'
import type { Clock } from '../clock.js'

/** A server that has failed is left out for about a second, and each further time for twice as long, up to this. */
const OUT_FIRST_MS = 1_000
const OUT_MAX_MS = 10_000

/** A server that owes answers and has given none for so long is stalled, or cut off. */
const SILENT_MS = 1_000

/** A learner may have been promoted since: then it gets a call, which goes elsewhere if it was not. */
const LEARNER_MS = 60_000

/** How much one call changes what is known of a server's latency. */
const SMOOTHING = 0.2

/** What the calls of this client tell of one server. */
export class Standing {
  /** The streams of the watches that it serves. */
  readonly watches = new Set<{ readonly abort: () => void }>()
  /** Like etcd, it has not invited its watches to ask how far they are. */
  hidesProgress = false
  readonly #clock: Clock
  /** In a row. */
  #failures = 0
  /** Left out until then, and from then on until it has answered a probe; null: it is not left out. */
  #outUntil: number | null = null
  #isProbed = false
  #learnerUntil = -Infinity
  #failedAt = -Infinity
  #unanswered = 0
  /** When it answered last, or the oldest of the calls was sent that it has not answered since. */
  #heardAt = 0
  readonly #latency: Record<CallKind, number | null> = { read: null, write: null }

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Others should be asked, as long as there are any. */
  get avoided(): boolean {
    return this.#outUntil !== null || this.#isSilent
  }

  /** It answers only reads that may be old. */
  get isLearner(): boolean {
    return this.#learnerUntil > -Infinity && this.#clock.now() < this.#learnerUntil
  }

  set isLearner(is: boolean) {
    this.#learnerUntil = is ? this.#clock.now() + LEARNER_MS : -Infinity
  }

  /** Time to find out whether it is well: it was left out for long enough, or owes answers, which some calls take long for. */
  get isDue(): boolean {
    if (this.#isProbed) return false
    return this.#outUntil === null ? this.#isSilent : this.#clock.now() >= this.#outUntil
  }

  get #isSilent(): boolean {
    return this.#unanswered > 0 && this.#clock.now() - this.#heardAt > SILENT_MS
  }

  /** Many calls that fail together count as one failure. */
  failed(): void {
    const now = this.#clock.now()
    this.#failedAt = now
    if (this.#outUntil !== null && now < this.#outUntil) return
    this.#isProbed = false
    const pause = Math.min(OUT_MAX_MS, OUT_FIRST_MS * 2 ** Math.min(this.#failures++, 30))
    this.#outUntil = now + pause * (0.75 + this.#clock.random() / 2)
  }

  /** Until `readmit` or `failed`. */
  probed(): void {
    this.#isProbed = true
  }

  /** It may be asked again. Only a call that succeeds makes the next pause a short one. */
  readmit(): void {
    this.#isProbed = false
    this.#outUntil = null
    this.#heardAt = this.#clock.now()
  }

  /** When a call was sent to it, for `answered`. */
  sent(): number {
    const now = this.#clock.now()
    if (this.#unanswered++ === 0) this.#heardAt = now
    return now
  }

  /** The call is over, without an answer. */
  gaveUp(): void {
    this.#unanswered--
  }

  answered(kind: CallKind, sentAt: number): void {
    const now = this.#clock.now()
    this.#unanswered--
    this.#heardAt = now
    // An answer to what was sent before the failure says nothing of what is now.
    if (sentAt >= this.#failedAt) {
      this.#failures = 0
      this.#outUntil = null
    }
    const known = this.#latency[kind]
    this.#latency[kind] = known === null ? now - sentAt : known + (now - sentAt - known) * SMOOTHING
  }

  /** Smoothed, in milliseconds; null: no such call was answered yet. */
  latency(kind: CallKind): number | null {
    return this.#latency[kind]
  }
}
