import { closeSync, existsSync, fsyncSync, openSync } from 'node:fs'
import { join } from 'node:path'

/** An empty file in a store that was found damaged while it was open. LevelDB leaves it alone. */
const MARK = 'DAMAGED'

export const isMarkedDamaged = (location: string): boolean => existsSync(join(location, MARK))

/** Durably, and at once: the process may be about to end. */
export function markDamaged(location: string): void {
  syncFile(join(location, MARK), 'w')
  // Windows has no handles of directories.
  if (process.platform !== 'win32') syncFile(location, 'r')
}

function syncFile(path: string, flags: 'r' | 'w'): void {
  const file = openSync(path, flags)
  fsyncSync(file)
  closeSync(file)
}
