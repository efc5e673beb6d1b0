import type { Clock } from '../clock.js'
import { isIndeterminate } from '../error.js'
import type { Lease } from '../lease.js'
import { hedged } from './hedged.js'

const ATTEMPTS = 4

/** The servers chose the id of a recipe's lease and will not use it again, so revoking it twice is safe. */
export const revoke = (lease: Lease): Promise<void> => giveBack(lease.clock, () => lease.revoke())

/** For a write that releases something and may be applied twice. Its caller has no signal, so it must not outlast an outage. */
export const giveBack = (clock: Clock, write: () => Promise<void>): Promise<void> =>
  hedged(clock, repeatIfLost(write, ATTEMPTS), write)

async function repeatIfLost(write: () => Promise<void>, attempts: number): Promise<void> {
  try {
    await write()
  } catch (error) {
    const wasLost = isIndeterminate(error) && error.code !== 'ERR_KV_DEADLINE_EXCEEDED'
    if (!wasLost || attempts === 1) throw error
    // A later error could claim that nothing was applied.
    await repeatIfLost(write, attempts - 1).catch(() => Promise.reject(error))
  }
}
