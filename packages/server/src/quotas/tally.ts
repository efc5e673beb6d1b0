import type { Revision, WatchEvent } from '@kvorum/model'
import { entryOf, minus, NOTHING, plus, sumOf, UNITS, type Amount, type Unit } from './amount.js'

/** Writes that were answered and not seen yet. */
interface Answered {
  readonly added: Amount
  /** The highest of their revisions. */
  readonly upTo: Revision
}

/**
 * How much some keys take, by their events, and what writes through this member may add to that:
 *
 *     let through --> under way --> answered --> seen in an event, and part of what is used
 *
 * It takes no memory for a key: events say what they replace.
 */
export class Tally {
  #used = NOTHING
  #isCounted = false
  #seen: Revision = 0
  #underWay = NOTHING
  /** Two at most, so that the older one is seen however many come. */
  #answered: readonly Answered[] = []

  /** Null: the keys are being counted. */
  get used(): Amount | null {
    return this.#isCounted ? this.#used : null
  }

  get seen(): Revision {
    return this.#seen
  }

  /** There was so much at the revision. Events are to follow from there. */
  count(used: Amount, revision: Revision): void {
    this.#used = used
    this.#isCounted = true
    this.see(revision)
  }

  /** Until it is counted again. */
  forget(): void {
    this.#isCounted = false
    this.#seen = 0
  }

  /** False: the event does not say what it has replaced, and the keys have to be counted again. */
  change({ kind, kv, prev }: WatchEvent): boolean {
    if (prev === null && (kind === 'delete' || kv.version > 1)) return false
    const now = kind === 'put' ? entryOf(kv) : NOTHING
    this.#used = plus(this.#used, minus(now, prev === null ? NOTHING : entryOf(prev)))
    return true
  }

  /** All changes up to the revision are counted. */
  see(revision: Revision): void {
    this.#seen = Math.max(this.#seen, revision)
    while (this.#answered.length > 0 && this.#answered[0]!.upTo <= this.#seen)
      this.#answered = this.#answered.slice(1)
  }

  /** In which unit there is no room for so much more; null: there is. What adds nothing always has room. */
  lacks(added: Amount, most: Amount): Unit | null {
    if (!this.#isCounted) return null
    const taken = sumOf([this.#used, this.#underWay, ...this.#answered.map(each => each.added)])
    return UNITS.find(unit => added[unit] > 0 && taken[unit] + added[unit] > most[unit]) ?? null
  }

  begin(added: Amount): void {
    this.#underWay = plus(this.#underWay, added)
  }

  /** `revision`: of the answer; null: there was none, or it was a refusal. */
  end(added: Amount, revision: Revision | null): void {
    this.#underWay = minus(this.#underWay, added)
    if (revision === null || revision <= this.#seen) return
    const [older, newer] = this.#answered
    const last = { added: plus(added, newer?.added ?? NOTHING), upTo: Math.max(revision, newer?.upTo ?? 0) }
    this.#answered = older === undefined ? [last] : [older, last]
  }
}
