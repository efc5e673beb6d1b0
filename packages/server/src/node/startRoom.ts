import { unlink } from 'node:fs/promises'
import {
  EngineError,
  openLog,
  type Disk,
  type Glance,
  type LogStore,
  type OpenedLog,
  type RecoverOptions,
  type Written,
} from '@kvorum/storage'

/**
 * A start on a full disk. The state store writes a new table before it drops what the table is made of, and the log counts
 * the start: both may have what is held in reserve.
 */

/** Opens a store; once more without the files in reserve, if the disk refused it. Then nobody else uses the directory. */
export async function openWithReserve<Store>(
  reserves: readonly string[],
  open: () => Promise<Store>,
): Promise<Store> {
  try {
    return await open()
  } catch (error) {
    if (!(error instanceof EngineError) || error.code !== 'io' || !(await giveUp(reserves))) throw error
    return open()
  }
}

/** Writes a small file; once more without the files in reserve, if the disk is full. */
export async function writeWithReserve<Outcome>(
  reserves: readonly string[],
  write: () => Promise<Outcome>,
): Promise<Outcome> {
  try {
    return await write()
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if ((code !== 'ENOSPC' && code !== 'EDQUOT') || !(await giveUp(reserves))) throw error
    return write()
  }
}

/** Recovery writes the last batch again in its place. A copy-on-write file system, such as Btrfs or ZFS, needs room for that. */
export const openLogWithReserve = (
  reserves: readonly string[],
  disk: Disk,
  options: RecoverOptions,
  glance: Glance,
): Promise<OpenedLog> => writeWithReserve(reserves, () => openLog(disk, null, options, glance))

/** Whether there was any. */
async function giveUp(reserves: readonly string[]): Promise<boolean> {
  const removed = await Promise.allSettled(reserves.map(file => unlink(file)))
  return removed.some(({ status }) => status === 'fulfilled')
}

export async function appendWithReserve(
  log: LogStore,
  batch: Parameters<LogStore['append']>[0],
): Promise<Written> {
  for (;;) {
    const written = await log.append(batch)
    if (written === 'written' || !(await log.drawReserve())) return written
  }
}
