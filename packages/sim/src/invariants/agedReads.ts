import type { GroupId, Revision } from '@kvorum/model'
import type { Micros } from '../determinism/schedule.js'
import { check } from './violation.js'

interface Confirmed {
  readonly at: Micros
  readonly revision: Revision
}

/**
 * I56: a read that may be `maxAge` old has everything that anybody had been told by then, as long as no clock runs slower than
 * `drift` says.
 */
export class AgedReads {
  readonly #drift: number
  /** Ascending in both. */
  readonly #confirmed = new Map<GroupId, Confirmed[]>()

  constructor(options: { readonly drift: number }) {
    this.#drift = options.drift
  }

  /** A client has heard of the revision. */
  confirmed(group: GroupId, at: Micros, revision: Revision): void {
    const known = this.#confirmed.get(group) ?? []
    this.#confirmed.set(group, known)
    if (revision > (known.at(-1)?.revision ?? 0)) known.push({ at, revision })
  }

  /** The highest revision that a client has heard of. */
  latest(group: GroupId): Revision {
    return this.#confirmed.get(group)?.at(-1)?.revision ?? 0
  }

  /** `asked`: when the client did. */
  read(group: GroupId, asked: Micros, maxAge: Micros, revision: Revision): void {
    const notBefore = asked - maxAge * (1 + this.#drift)
    const needed = this.#confirmed.get(group)?.findLast(({ at }) => at < notBefore)?.revision ?? 0
    check(revision >= needed, 'I56', () => ({ group, asked, maxAge, revision, needed }))
  }
}
