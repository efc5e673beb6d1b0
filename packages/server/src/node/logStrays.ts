import { lstatSync, realpathSync } from 'node:fs'
import { readdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { EngineError, LevelEngine, syncDirectory } from '@kvorum/storage'
import type { Logger } from '../logging.js'
import { leadsTo, ownerOf } from './logOwner.js'

/**
 * Folders in a wal directory that no data directory leads to. One into which a log was still being copied is removed: the log is
 * whole where it came from. Any other may belong to a data directory that is not there at the moment, so an operator is told.
 *
 *     <wal directory>/log-<id>.unfinished     nothing has ever led to this folder
 */
const markOf = (folder: string): string => `${folder}${UNFINISHED}`
const UNFINISHED = '.unfinished'

/** The directory may hold other people's files, too. */
const isLog = (name: string): boolean => /^log-[^.]+$/.test(name)
const isMark = (name: string): boolean =>
  name.endsWith(UNFINISHED) && isLog(name.slice(0, -UNFINISHED.length))

/** The caller has the lock of the folder. */
export async function markUnfinished(folder: string): Promise<void> {
  await writeFile(markOf(folder), '', { mode: 0o600 })
  await syncDirectory(dirname(folder))
}

export async function markFinished(folder: string): Promise<void> {
  await rm(markOf(folder))
  await syncDirectory(dirname(folder))
}

/** `log`: that of this member; where it is in its data directory there is nothing to look through. */
export async function tendStrays(log: string, logger: Logger): Promise<void> {
  if (!lstatSync(log).isSymbolicLink()) return
  const own = realpathSync(log)
  const directory = dirname(own)
  const names = await readdir(directory).catch((): string[] => [])
  for (const name of names.filter(isMark))
    await removeUnfinished(join(directory, name.slice(0, -UNFINISHED.length)), logger)
  for (const name of names.filter(isLog)) {
    const folder = join(directory, name)
    if (folder !== own && !names.includes(`${name}${UNFINISHED}`)) tellOfStray(folder, logger)
  }
}

async function removeUnfinished(folder: string, logger: Logger): Promise<void> {
  try {
    // Whoever is copying has the lock.
    await (await LevelEngine.open(`${folder}.lock`)).close()
    for (const path of [folder, `${folder}.owner`, `${folder}.lock`, markOf(folder)])
      await rm(path, { recursive: true, force: true })
    logger.info({ folder }, 'Removed an incomplete copy of a log')
  } catch (error) {
    if (error instanceof EngineError && error.code === 'locked') return
    logger.warn({ folder, problem: String(error) }, 'An incomplete copy of a log cannot be removed')
  }
}

function tellOfStray(folder: string, logger: Logger): void {
  const owner = ownerOf(folder)
  if (owner !== null && leadsTo(owner, folder)) return
  logger.warn(
    { folder, lastUsedBy: owner ?? 'unknown' },
    'No data directory on this machine uses this log. If its data directory was deleted and has no copy elsewhere, remove ' +
      'the folder and the files next to it with the same name',
  )
}
