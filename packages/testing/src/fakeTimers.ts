import timers from 'node:timers'

/** Saved at load time, because fake timers also replace the functions of the module. */
const realSetImmediate = timers.setImmediate

/** Rejects if a test runner has replaced `setImmediate`, without which a simulation would never advance. */
export async function refuseFakeTimers(): Promise<void> {
  let hasRun = false
  setImmediate(() => (hasRun = true))
  await new Promise(resolve => realSetImmediate(resolve))
  if (!hasRun)
    throw new Error(
      'simulate does not work with fake timers that replace setImmediate: turn them off, and use the clock of the simulation instead',
    )
}
