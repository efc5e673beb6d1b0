import { isError } from '@kvorum/model'
import { DiskError, EngineError } from '@kvorum/storage'

const FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT'])
const UNUSABLE: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EIO', 'EROFS', 'ELOOP', 'EISDIR'])

/** What to tell an operator about an error from the files of a data directory. Null: it is another kind of error. */
export function fileProblemOf(error: unknown, dataDir: string): string | null {
  if (!isError(error)) return null
  if (error instanceof EngineError) return error.code === 'io' ? error.message : null
  const { code } = error as NodeJS.ErrnoException
  if (FULL.has(code)) return 'The disk is full: free some space and start again.'
  if (!(error instanceof DiskError) && !UNUSABLE.has(code)) return null
  const { message } = isError(error.cause) ? error.cause : error
  return `The files in ${dataDir} cannot be used (${message}). Check their owner and permissions, and the disk.`
}
