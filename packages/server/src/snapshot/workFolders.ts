import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Each snapshot file is built in a folder of its own, below `snapshots/` in the data directory. Operators may keep their own files
 * there, so only these folders are ever removed.
 */
export const workFolder = (dataDir: string, number: number): string =>
  join(dataDir, PARENT, `.building-${number}`)

const PARENT = 'snapshots'

/** Removes those of a process that was killed. */
export function removeWorkFolders(dataDir: string): void {
  const parent = join(dataDir, PARENT)
  for (const name of namesIn(parent) ?? [])
    if (/^\.building-\d+$/.test(name) || isOfOlderRelease(parent, name))
      rmSync(join(parent, name), { recursive: true, force: true })
}

/** Its name is a plain number, as a date can be, so the contents decide. */
const isOfOlderRelease = (parent: string, name: string): boolean =>
  /^\d+$/.test(name) && namesIn(join(parent, name))?.every(inside => inside === 'order') === true

/** Null: it is not a folder that can be read. */
function namesIn(folder: string): string[] | null {
  try {
    return readdirSync(folder)
  } catch {
    return null
  }
}
