import { existsSync, mkdirSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { syncDirectory } from './syncDirectory.js'

/**
 * Makes a directory that only its owner may read, and those above it that are missing; whether it was missing itself. Node's own
 * `recursive` tries for ever where a file system says that the parent is missing though it is there, as /proc does.
 */
export function makeDirectory(path: string): boolean {
  const missing = missingDirectories(path)
  const made = missing.map(makeOne)
  if (missing.length === 0) makeOne(resolve(path))
  return made.at(-1) ?? false
}

/** `make` creates the directory and its missing parents. Their names are then synced, so that they survive a power failure. */
export async function makeDurably<Value>(path: string, make: (path: string) => Value): Promise<Value> {
  const missing = missingDirectories(path)
  const value = make(path)
  for (const made of missing) await syncDirectory(dirname(made)).catch(ignoreUnreadable)
  return value
}

/** A user may be allowed to create a directory, but not to read its parent. */
function ignoreUnreadable(error: unknown): void {
  if ((error as NodeJS.ErrnoException).code !== 'EACCES') throw error
}

/** Outermost first. */
function missingDirectories(path: string): string[] {
  const missing: string[] = []
  for (let at = resolve(path); !existsSync(at) && dirname(at) !== at; at = dirname(at)) missing.unshift(at)
  return missing
}

/** False: it was there, or somebody else made it meanwhile. */
function makeOne(path: string): boolean {
  try {
    mkdirSync(path, { mode: 0o700 })
    return true
  } catch (error) {
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) return false
    throw error
  }
}
