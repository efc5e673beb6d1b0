import { inDoubt, isIndeterminate } from '../error.js'
import type { Lease } from '../lease.js'

/** The servers chose the id of a recipe's lease and will not use it again, so revoking it twice is safe. */

const ATTEMPTS = 4
/** By then the client avoids a silent server, and the cluster has usually replaced a silent leader. */
const SECOND_AFTER_MS = 2_500

/** A revocation that is slow to be answered gets a second one beside it. Either will do. */
export function revoke(lease: Lease): Promise<void> {
  return new Promise((resolve, reject) => {
    let second: Promise<void> | null = null
    const cancel = lease.clock.timer(SECOND_AFTER_MS, () => {
      second = lease.revoke()
      second.then(resolve, () => undefined)
    })
    const failed = async (error: unknown): Promise<void> => {
      if (second === null) throw error
      await second.catch((other: unknown) => Promise.reject(isIndeterminate(other) ? inDoubt(error) : error))
    }
    repeatIfLost(lease, ATTEMPTS).finally(cancel).catch(failed).then(resolve, reject)
  })
}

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
