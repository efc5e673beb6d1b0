import { mkdtempSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** Other threads may add files while the folder is being removed. */
const REMOVAL = { recursive: true, force: true, maxRetries: 3 }

/** The retries of Node.js 20's `rmSync` do not look for new files, so they fail as the first try did. */
function removeNow(folder: string, retries = REMOVAL.maxRetries): void {
  try {
    rmSync(folder, { ...REMOVAL, maxRetries: 0 })
  } catch (error) {
    if (retries === 0) throw error
    removeNow(folder, retries - 1)
  }
}

/**
 * Gives `work` a new folder in TMPDIR, and removes it afterwards. It may hold a copy of all data, so it is also removed if
 * the process exits first, or a signal ends it.
 */
export async function withScratchFolder<Value>(
  prefix: string,
  work: (folder: string) => Promise<Value>,
): Promise<Value> {
  const folder = mkdtempSync(join(tmpdir(), prefix))
  const remove = (): void => removeNow(folder)
  const end = (signal: NodeJS.Signals): void => {
    // Another listener decides whether the process ends, as the shell does.
    if (process.listenerCount(signal) > 1) return
    remove()
    process.off(signal, end).kill(process.pid, signal)
  }
  process.on('exit', remove)
  // First, because a listener that was added with `once` no longer counts after it has run.
  for (const signal of SIGNALS) process.prependListener(signal, end)
  try {
    return await work(folder)
  } finally {
    await rm(folder, REMOVAL).finally(() => {
      process.off('exit', remove)
      for (const signal of SIGNALS) process.off(signal, end)
    })
  }
}
