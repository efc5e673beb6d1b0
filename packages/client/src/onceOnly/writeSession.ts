import { LIMITS, sessionId, type SessionId, type SessionTag } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { SessionLease } from './sessionLease.js'

/**
 * A session starts at a random one of so many sequence numbers. A restored or recreated cluster can give its id to another
 * client; if both used the same numbers, one would get the other's saved response for a write that was never applied.
 */
const FIRST_SEQUENCES = 2 ** 28

/**
 * A session of the servers: they carry out each of its sequences once, however often it is sent, and keep the answer until
 * the client says that it has it.
 */
export class WriteSession {
  readonly lease: SessionLease
  readonly #id: SessionId
  readonly #cluster: bigint | undefined
  /** A flag for each sequence from `#oldest` on, at its `slotOf`. */
  readonly #underWay = new Uint8Array(LIMITS.sessionRepliesMax)
  #next: number
  /** The lowest that is under way, or `#next`. */
  #oldest: number

  /** `header`: of the response that opened it. `random`: from 0 up to 1. */
  constructor(id: bigint, lease: SessionLease, header: pb.ResponseHeader | null, random: number) {
    this.#next = this.#oldest = 1 + Math.floor(random * FIRST_SEQUENCES)
    this.#cluster = header?.cluster_id
    this.#id = sessionId(id)
    this.lease = lease
  }

  /** Servers keep no more answers than that, and all from the oldest write on that is under way. */
  hasRoom(now: number): boolean {
    return this.#next - this.#oldest < LIMITS.sessionRepliesMax && this.lease.isFresh(now)
  }

  /** Only if it has room. */
  begin(): number {
    const sequence = this.#next++
    this.#underWay[slotOf(sequence)] = 1
    return sequence
  }

  /**
   * Ends the session if another cluster has answered. An etcd with a copy of the data renews the lease but ignores the
   * session, so it would apply a retried write twice.
   */
  answeredBy(header: pb.ResponseHeader | null): void {
    if (header !== null && this.#cluster !== undefined && header.cluster_id !== this.#cluster)
      this.lease.gone()
  }

  /** The write will not be sent again. To be called once. */
  end(sequence: number): void {
    this.#underWay[slotOf(sequence)] = 0
    while (this.#oldest < this.#next && this.#underWay[slotOf(this.#oldest)] === 0) this.#oldest++
  }

  /** What goes with the write. */
  tag(sequence: number): SessionTag {
    return { session: this.#id, sequence, acknowledgedBelow: this.#oldest }
  }
}

const slotOf = (sequence: number): number => sequence % LIMITS.sessionRepliesMax
