import { isIndeterminate } from '../error.js'
import type { Lease } from '../lease.js'
import { hedged } from './hedged.js'

/** The servers chose the id of a recipe's lease and will not use it again, so revoking it twice is safe. */

const ATTEMPTS = 4

export const revoke = (lease: Lease): Promise<void> =>
  hedged(lease.clock, repeatIfLost(lease, ATTEMPTS), () => lease.revoke())

async function repeatIfLost(lease: Lease, attempts: number): Promise<void> {
  try {
    await lease.revoke()
  } catch (error) {
    const wasLost = isIndeterminate(error) && error.code !== 'ERR_KV_DEADLINE_EXCEEDED'
    if (!wasLost || attempts === 1) throw error
    // A later error could claim that nothing was applied.
    await repeatIfLost(lease, attempts - 1).catch(() => Promise.reject(error))
  }
}
