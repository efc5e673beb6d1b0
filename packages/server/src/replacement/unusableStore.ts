import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import { LIMITS } from '@kvorum/model'
import { LOST_ENTRIES, REFUSAL_SENTENCES } from '@kvorum/node'
import { syncDirectory } from '@kvorum/storage'
import type { ServerConfig } from '../config/config.js'
import { REPLACED, STORE } from '../foundData.js'
import type { Logger } from '../logging.js'
import { refuseIfInUse, statePlaces } from '../node/stateStore.js'
import { StartError } from '../wiring.js'

/**
 * With --auto-replace, a member that may have forgotten votes or writes starts over as a new one. Its old data is kept:
 *
 *     <data directory>/store-0/UNUSABLE      the next start sets this store aside
 *     <data directory>/replaced-<time>       one that was set aside
 */
const MARK = 'UNUSABLE'

export const STARTS_OVER =
  'The data of this member cannot be used. It is set aside, and the member joins as a new one'

/** Whether the node has stopped because its directory is not what the other members saw last. */
export const isOutdated = (reason: string): boolean =>
  reason === REFUSAL_SENTENCES.otherDirectory ||
  reason === REFUSAL_SENTENCES.olderDirectory ||
  reason === LOST_ENTRIES

/** What makes the server start over; null: it must not, or cannot restart itself. */
export function startingOver(
  { autoReplace, dataDir }: Pick<ServerConfig, 'autoReplace' | 'dataDir'>,
  again: ((reason: string) => void) | undefined,
  fatal: (reason: string) => void,
): (() => void) | null {
  if (!autoReplace || again === undefined) return null
  return () => {
    const mark = join(dataDir, STORE, MARK)
    try {
      writeFileSync(mark, '', { mode: 0o600 })
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      return fatal(
        `This member has to be replaced, but ${mark} cannot be written (${code}). Check the disk, and start it again.`,
      )
    }
    again('Its log may be missing votes and acknowledged writes')
  }
}

/** The data directory may hold a user's files, too. */
const SET_ASIDE = new RegExp(`^${REPLACED}[-\\dT.]+Z$`)

export const replacedStores = (dataDir: string): string[] =>
  readdirSync(dataDir).filter(name => SET_ASIDE.test(name))

export const isUnusable = (dataDir: string): boolean => existsSync(join(dataDir, STORE, MARK))

/** Before anything in the data directory is opened. */
export async function setUnusableAside(dataDir: string, logger: Logger): Promise<void> {
  if (!isUnusable(dataDir)) return
  await refuseIfInUse(statePlaces(join(dataDir, STORE)).state)
  const before = replacedStores(dataDir).length
  if (before >= LIMITS.repairsMax)
    throw new StartError(
      `This member has replaced its data ${before} times already. Check the disk, remove ${join(dataDir, REPLACED)}*, and start it again.`,
    )
  const directory = join(dataDir, `${REPLACED}${new Date().toISOString().replaceAll(':', '')}`)
  await rename(join(dataDir, STORE), directory)
  await syncDirectory(dataDir)
  logger.error({ directory }, STARTS_OVER)
}
