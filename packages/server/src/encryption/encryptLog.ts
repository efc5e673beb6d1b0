import type { Level } from '@kvorum/model'
import { FileDisk, openLog, type RecoverOptions } from '@kvorum/storage'
import { StartError } from '../wiring.js'

/** The first that can read encrypted data. */
export const ENCRYPTED_LEVEL: Level = 6

/**
 * Encrypts a log that has been in use without. From then on only releases that know encryption open the directory. One that
 * is not there yet is marked when it is made.
 */
export async function encryptLog(log: string, options: RecoverOptions): Promise<void> {
  const disk = new FileDisk(log)
  const opened = await openLog(disk, null, options)
  if (opened.kind === 'refused') throw new StartError(opened.reason)
  if (opened.kind === 'fresh') return disk.close()
  const { store } = opened
  try {
    const marked = await store.append({ level: ENCRYPTED_LEVEL })
    const { written } = marked === 'written' ? await store.rewrite() : { written: marked }
    if (written === 'noSpace') throw new StartError('The disk is full: free some space and start again.')
  } finally {
    await store.close()
  }
}
