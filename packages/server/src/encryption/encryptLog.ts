import type { Level } from '@kvorum/model'
import { FileDisk, openLog, type LogStore, type RecoverOptions, type Written } from '@kvorum/storage'
import type { Logger } from '../logging.js'
import { StartError } from '../wiring.js'

/** The first that can read encrypted data. */
export const ENCRYPTED_LEVEL: Level = 6

/**
 * Encrypts a log that has been in use without. From then on only releases that know encryption open the directory. One that
 * is not there yet is marked when it is made. A damaged one is only marked: see `encryptRest`.
 */
export async function encryptLog(log: string, options: RecoverOptions): Promise<void> {
  const disk = new FileDisk(log)
  try {
    const opened = await openLog(disk, null, options)
    if (opened.kind === 'refused') throw new StartError(opened.reason)
    if (opened.kind === 'recovered' && (await rewrite(opened.store)) === 'noSpace')
      throw new StartError('The disk is full: free some space and start again.')
  } finally {
    await disk.close()
  }
}

/**
 * For a log that still has unencrypted entries once the state store is open: it had to be mended first, or an earlier start
 * was interrupted. If this fails too, the member runs anyway and the next start tries again.
 */
export async function encryptRest(store: LogStore, logger: Logger): Promise<void> {
  const outcome = await rewrite(store)
  if (outcome === 'written') return
  const problem = outcome === 'noSpace' ? 'the disk is full' : 'the log is damaged'
  logger.warn({ problem }, 'Older entries of the log are still not encrypted. The next start tries again')
}

async function rewrite(store: LogStore): Promise<Written | 'damaged'> {
  if ((await store.append({ level: ENCRYPTED_LEVEL })) === 'noSpace') return 'noSpace'
  const { written, damaged } = await store.rewrite()
  return damaged === null ? written : 'damaged'
}
