import { existsSync, fstatSync, readdirSync, readFileSync, statSync, type BigIntStats } from 'node:fs'
import { mkdir, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { lockedError, reasonOf } from './levelErrors.js'

/** The real paths of the stores that this thread has open. */
const claimed = new Set<string>()

const DESCRIPTORS = '/proc/self/fdinfo'

/**
 * LevelDB's lock does not work within one process. It does not recognise a store by another path, and when it refuses a second
 * open it closes the lock file, which releases the lock of the first. So it must never see that second open.
 *
 * Creates the directory if it is missing. Returns a function that releases the claim. Throws EngineError if the store is open.
 */
export async function claimInProcess(location: string): Promise<() => void> {
  await mkdir(location, { recursive: true })
  const path = await realpath(location)
  if (claimed.has(path) || isLockedByThisProcess(join(path, 'LOCK'))) throw lockedError(location)
  claimed.add(path)
  let isHeld = true
  return () => {
    if (isHeld) claimed.delete(path)
    isHeld = false
  }
}

/** Finds the lock of another thread, or of another copy of this module. Only Linux tells. The file must not be opened here. */
function isLockedByThisProcess(lockFile: string): boolean {
  const file = statSync(lockFile, { bigint: true, throwIfNoEntry: false })
  if (file === undefined || !existsSync(DESCRIPTORS)) return false
  return readdirSync(DESCRIPTORS).some(descriptor => locks(Number(descriptor), file))
}

/** Having the file open is not enough: a child process inherits the descriptor, but not the lock. */
function locks(descriptor: number, file: BigIntStats): boolean {
  try {
    const { dev, ino } = fstatSync(descriptor, { bigint: true })
    if (dev !== file.dev || ino !== file.ino) return false
    return /^lock:/m.test(readFileSync(`${DESCRIPTORS}/${descriptor}`, 'latin1'))
  } catch {
    // It was closed meanwhile.
    return false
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
