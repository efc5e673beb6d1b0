import { randomBytes } from 'node:crypto'
import { leaseId, type LeaseId } from '@kvorum/model'

/**
 * Ids for leases whose clients choose none. They grow from a random start in random steps of up to 32 bits. So the next one is hard
 * to guess, and leases that are granted together lie side by side in the state store, where they are cheaper to end.
 */
export function createLeaseIds(random: (bytes: number) => Buffer = randomBytes): () => LeaseId {
  let last = random(8).readBigUInt64BE(0)
  return () => {
    last = BigInt.asUintN(63, last + 1n + BigInt(random(4).readUInt32BE(0)))
    // 0 means no lease.
    if (last === 0n) last = 1n
    return leaseId(last)
  }
}
