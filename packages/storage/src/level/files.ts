import { existsSync } from 'node:fs'
import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'

/** What LevelDB calls its files. */
const LOG = /^(\d+)\.log$/
const TABLE = /^\d+\.ldb$/
/** The log of a new store. Every other log continues from earlier data. */
const FIRST_LOG = '000003.log'

/** Numbers of the logs that are there, oldest first. */
export async function logNumbers(location: string): Promise<number[]> {
  const names = await readdir(location)
  return names
    .flatMap(name => LOG.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b)
}

/** CURRENT names the manifest. Without it LevelDB starts a new store, deletes the tables, and replays its logs. */
export const hasLostCurrent = async (location: string): Promise<boolean> =>
  !existsSync(join(location, 'CURRENT')) && (await readdir(location)).some(needsManifest)

const needsManifest = (name: string): boolean => TABLE.test(name) || (LOG.test(name) && name !== FIRST_LOG)

export const logPath = (location: string, number: number): string =>
  join(location, `${String(number).padStart(6, '0')}.log`)

export const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT'

/** Durably: nothing of what is cut off comes back. */
export async function cutFile(path: string, bytes: number): Promise<void> {
  const handle = await open(path, 'r+')
  try {
    await handle.truncate(bytes)
    await handle.sync()
  } finally {
    await handle.close()
  }
}
