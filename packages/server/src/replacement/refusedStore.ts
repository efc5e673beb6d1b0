import { closeSync, existsSync, fsyncSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LOST_ENTRIES, REFUSAL_SENTENCES } from '@kvorum/node'
import { STORE } from '../foundData.js'
import { StartError } from '../wiring.js'

/**
 * An old copy of a data directory is recognised by its start count, or by the leader that it acknowledged entries to. Both proofs
 * wear off: every start raises the count, and leaders change. So a refusal is written down, or a service manager would restart
 * the member until it is accepted.
 */
const MARK = 'REFUSED'

const WEARING_OFF: ReadonlySet<string> = new Set([
  REFUSAL_SENTENCES.olderDirectory,
  REFUSAL_SENTENCES.copiedDirectory,
  LOST_ENTRIES,
])

/** `reason` is why the node has stopped. */
export function rememberRefusal(dataDir: string, reason: string): void {
  if (!WEARING_OFF.has(reason)) return
  try {
    writeFileSync(join(dataDir, STORE, MARK), '', { mode: 0o600, flush: true })
    syncNow(join(dataDir, STORE))
  } catch {
    // The member stops anyway, and says why.
  }
}

/** The mark is only a name, so its directory must be synced, and the process is about to end. */
function syncNow(directory: string): void {
  const fd = openSync(directory, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}

export const wasRefused = (store: string): boolean => existsSync(join(store, MARK))

/** Why the member does not start on this directory; null: it was never refused. */
export function earlierRefusal(dataDir: string): string | null {
  if (!wasRefused(join(dataDir, STORE))) return null
  return (
    `The data directory ${dataDir} was found to be an old copy at an earlier start, and may be missing votes and acknowledged writes. ` +
    'Start the member with the directory of its last run, or replace it with a new member that has an empty directory: `kvorum member replace`.'
  )
}

export function checkNotRefused(dataDir: string): void {
  const reason = earlierRefusal(dataDir)
  if (reason !== null) throw new StartError(reason)
}
