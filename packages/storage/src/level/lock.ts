import { existsSync } from 'node:fs'
import { mkdir, realpath } from 'node:fs/promises'
import { ClassicLevel } from 'classic-level'
import { lockedError, reasonOf } from './levelErrors.js'

/** The real paths of the stores that this process has open. */
const claimed = new Set<string>()

/**
 * LevelDB's lock does not work within one process. It does not recognise a store by another path, and when it refuses a second
 * open it closes the lock file, which releases the lock of the first. So it must never see that second open.
 *
 * Creates the directory if it is missing. Returns a function that releases the claim. Throws EngineError if the store is open.
 */
export async function claimInProcess(location: string): Promise<() => void> {
  await mkdir(location, { recursive: true })
  const path = await realpath(location)
  if (claimed.has(path)) throw lockedError(location)
  claimed.add(path)
  let isHeld = true
  return () => {
    if (isHeld) claimed.delete(path)
    isHeld = false
  }
}

/** Throws EngineError if any process has the store open. It does not read or change the data, which may be damaged. */
export async function checkUnused(location: string): Promise<void> {
  if (!existsSync(location)) return
  const release = await claimInProcess(location)
  try {
    // With these options every open fails, but only after LevelDB has tried to take the lock.
    await new ClassicLevel(location, { createIfMissing: false, errorIfExists: true }).open()
  } catch (error) {
    if (reasonOf(error) === 'LEVEL_LOCKED') throw lockedError(location, { cause: error })
  } finally {
    release()
  }
}
