import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { FileDisk, glanceAtLog, LogStore, type DiskCipher, type Recovered } from '@kvorum/storage'
import { DataKeys } from '../encryption/dataKeys.js'
import { STORE } from '../foundData.js'
import { SILENT } from '../logging.js'
import { SnapshotError } from '../snapshot/sourceFile.js'
import { StartError } from '../wiring.js'

/** The log of a data directory, opened only to be read. */
export interface StoredLog extends Extract<Recovered, { kind: 'recovered' }> {
  readonly reader: Pick<LogStore, 'readEntries' | 'close'>
  readonly cipher: DiskCipher | null
}

/** The folder with the log and the state store: in a data directory, or one that a member has set aside. */
export function storeIn(directory: string): string {
  if (existsSync(join(directory, STORE))) return join(directory, STORE)
  if (existsSync(join(directory, 'state', 'CURRENT'))) return directory
  throw new SnapshotError(`${directory} is not a data directory of kvorum.`)
}

/** The caller closes `reader`. Throws SnapshotError where there is no log, or none that can be read. */
export async function openStoredLog(dataDir: string, keyFile: string): Promise<StoredLog> {
  const store = storeIn(dataDir)
  const folder = join(store, 'log')
  if (!existsSync(folder))
    throw new SnapshotError(
      `The log ${folder} is missing. If the member ran with --wal-dir, copy its log there.`,
    )
  const cipher = await cipherIn(dataDir, keyFile)
  const disk = new FileDisk(folder)
  try {
    const { recovered, later } = await glanceAtLog(disk, { cipher })
    if (recovered === null) throw new SnapshotError(`The log of ${dataDir} cannot be read.`)
    if (recovered.kind === 'refused') throw new SnapshotError(later ?? `${dataDir}: ${recovered.reason}`)
    if (recovered.kind === 'fresh')
      throw new SnapshotError(`${dataDir} has no log: its member has never run.`)
    return { ...recovered, reader: new LogStore(disk, recovered.log), cipher }
  } catch (error) {
    await disk.close()
    throw error
  }
}

async function cipherIn(dataDir: string, keyFile: string): Promise<DiskCipher | null> {
  if (keyFile === '') return null
  try {
    return (await DataKeys.open(storeIn(dataDir), keyFile, SILENT)).cipher
  } catch (error) {
    throw error instanceof StartError ? new SnapshotError(`${dataDir}: ${error.message}`) : error
  }
}
