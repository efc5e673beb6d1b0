import { open, readFile, rm, stat, utimes } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { BackupError, type Unlock } from './place.js'

const NAME = 'backup.lock'
const TOUCH_MS = 10_000
/** For a holder on another machine, whose process cannot be looked up. */
const STALE_MS = 120_000

export class LockedError extends BackupError {}

/** Keeps two backups from writing to one directory. The lock of a process that was killed is taken over. */
export async function lockDirectory(directory: string): Promise<Unlock> {
  const path = join(directory, NAME)
  if (await isStale(path).catch(() => false)) await rm(path, { force: true })
  try {
    const file = await open(path, 'wx', 0o600)
    // On a full disk the lock stays empty. It holds all the same, and becomes stale by its age.
    await file.writeFile(`${process.pid} ${hostname()}`).catch(() => undefined)
    await file.close().catch(() => undefined)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    throw new LockedError(
      `Another backup is writing to ${directory}. Try again when it has finished. ` +
        `If it was killed, its lock expires within ${STALE_MS / 60_000} minutes.`,
    )
  }
  const timer = setInterval(() => void utimes(path, new Date(), new Date()).catch(() => undefined), TOUCH_MS)
  timer.unref()
  return async () => {
    clearInterval(timer)
    // A lock that stays behind on a failing disk becomes stale.
    await rm(path, { force: true }).catch(() => undefined)
  }
}

async function isStale(path: string): Promise<boolean> {
  const [pid, host] = (await readFile(path, 'utf8')).split(' ')
  return (
    (host === hostname() && !isRunning(Number(pid))) || Date.now() - (await stat(path)).mtimeMs > STALE_MS
  )
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
