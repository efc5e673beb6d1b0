import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { syncDirectory } from '@kvorum/storage'

/** `make` creates the directory and its missing parents. Their names are then synced, so that a power failure cannot take them. */
export async function makeDurably(path: string, make: (path: string) => unknown): Promise<void> {
  const parents: string[] = []
  for (let at = resolve(path); !existsSync(at) && dirname(at) !== at; at = dirname(at))
    parents.push(dirname(at))
  make(path)
  for (const parent of parents) await syncDirectory(parent).catch(ignoreUnreadable)
}

/** A user may be allowed to create a directory, but not to read what is beside it. */
function ignoreUnreadable(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code !== 'EACCES') throw error
}
