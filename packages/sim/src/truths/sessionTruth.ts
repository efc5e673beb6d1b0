import {
  isLendable,
  LENT_SESSIONS,
  sessionId,
  type GroupId,
  type Index,
  type LeaseId,
  type SessionId,
  type SessionTag,
} from '@kvorum/model'

interface Known {
  readonly lease: LeaseId
  acknowledgedBelow: number
  readonly seen: Set<number>
}

/** Which writes of which sessions a group's log has carried out, or refused for good. */
export class SessionTruth {
  readonly #group: GroupId
  readonly #sessions = new Map<SessionId, Known>()

  constructor(group: GroupId) {
    this.#group = group
  }

  open(lease: LeaseId, index: Index, lendable: boolean): boolean {
    if ([...this.#sessions.values()].some(session => session.lease === lease)) return false
    // The machine promises an id made of group and index.
    const number = BigInt(this.#group) * 2n ** 53n + BigInt(index)
    this.borrow(sessionId(lendable ? LENT_SESSIONS + number : number), lease)
    return true
  }

  borrow(id: SessionId, lease: LeaseId): void {
    if (!this.#sessions.has(id)) this.#sessions.set(id, { lease, acknowledgedBelow: 1, seen: new Set() })
  }

  has(id: SessionId): boolean {
    return this.#sessions.has(id)
  }

  /** All that were carried out here, or refused for good. */
  writes(): SessionTag[] {
    return [...this.#sessions].flatMap(([session, { seen }]) =>
      [...seen].map(sequence => ({ session, sequence, acknowledgedBelow: 1 })),
    )
  }

  /** What a shard that is split off has of them. */
  split(right: GroupId): SessionTruth {
    const truth = new SessionTruth(right)
    for (const [id, known] of this.#sessions)
      if (isLendable(id)) truth.#sessions.set(id, { ...known, seen: new Set(known.seen) })
    return truth
  }

  /** What either has carried out is never carried out again. A session that the home does not have is over. */
  absorb(right: SessionTruth, isHome: boolean): void {
    for (const [id, { lease, acknowledgedBelow, seen }] of right.#sessions) {
      if (!isHome) this.borrow(id, lease)
      const own = this.#sessions.get(id)
      if (own === undefined) continue
      own.acknowledgedBelow = Math.max(own.acknowledgedBelow, acknowledgedBelow)
      for (const sequence of seen) own.seen.add(sequence)
    }
  }

  /** Whether the group has the session, and it lives with the lease. */
  isLentWith(lease: LeaseId): boolean {
    return [...this.#sessions].some(([id, known]) => isLendable(id) && known.lease === lease)
  }

  leaseWith(id: SessionId): LeaseId | null {
    return (isLendable(id) ? this.#sessions.get(id)?.lease : undefined) ?? null
  }

  /** Whether the write was carried out here, or refused for good. */
  isOver({ session, sequence }: SessionTag): boolean {
    const known = this.#sessions.get(session)
    return known !== undefined && (known.seen.has(sequence) || sequence < known.acknowledgedBelow)
  }

  /** Of the session, if it lives and never had this sequence; else null. */
  leaseOf({ session, sequence }: SessionTag): LeaseId | null {
    const known = this.#sessions.get(session)
    if (known === undefined || known.seen.has(sequence) || sequence < known.acknowledgedBelow) return null
    return known.lease
  }

  answered({ session, sequence, acknowledgedBelow }: SessionTag): void {
    const known = this.#sessions.get(session)
    if (known === undefined) return
    known.acknowledgedBelow = Math.max(known.acknowledgedBelow, acknowledgedBelow)
    known.seen.add(sequence)
  }

  ended(ended: LeaseId): void {
    for (const [id, { lease }] of this.#sessions) if (lease === ended) this.#sessions.delete(id)
  }
}
