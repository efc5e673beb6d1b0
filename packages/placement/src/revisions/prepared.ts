import {
  isPoint,
  leaseLocksOf,
  sessionWriteOf,
  type GroupId,
  type KeyRange,
  type LeaseLocks,
  type Revision,
  type SessionTag,
  type TransactionPrepare,
} from '@kvorum/model'

/** A transaction that holds its locks in a shard. */
export interface Prepared extends TransactionPrepare {
  /** Set by the leader that proposed the prepare: the transaction's revision will be above it. */
  readonly after: Revision
  /** Groups that were split off since, and inherited their part of the locks. */
  readonly heirs: readonly GroupId[]
  /** These three follow from the rest, and are not stored. Every write to the shard is compared with them. */
  readonly keyBits: number
  readonly leaseLocks: LeaseLocks
  readonly tag: SessionTag | null
}

export function toPrepared(
  prepare: TransactionPrepare,
  after: Revision,
  heirs: readonly GroupId[],
): Prepared {
  const { id, age, primary, participants, locks, work } = prepare
  return {
    id,
    age,
    primary,
    participants,
    locks,
    work,
    after,
    heirs,
    keyBits: keyBitsOf(locks),
    leaseLocks: leaseLocksOf(work),
    tag: sessionWriteOf(work)?.tag ?? null,
  }
}

/** V8 keeps so many without allocating a number. */
const BITS = 30
const ALL_BITS = 2 ** BITS - 1

/** Ranges that have no bit in common have no key in common. A single key has one bit, any other range has all. */
export function keyBitsOf(ranges: readonly KeyRange[]): number {
  let bits = 0
  for (const range of ranges) bits |= isPoint(range) ? bitOf(range.start) : ALL_BITS
  return bits
}

/** By FNV-1a. */
function bitOf(key: Uint8Array): number {
  let hash = 0x811c9dc5 | 0
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key[at]!, 0x01000193)
  return 1 << ((hash >>> 2) % BITS)
}
