import { join } from 'node:path'
import { BackupError, chainTo, firstTime, piecesIn, type Piece, type Place } from '@kvorum/backup'
import { loadConfig } from '../config/load.js'
import { withScratchFolder } from '../scratchFolder.js'
import { openPiece } from './backupOrigin.js'
import { restoreSnapshot } from './restore.js'
import { mastersIn, SnapshotError } from './sourceFile.js'

/** What stands in the way of restoring a backup, a sentence for each; none: its newest state has been restored for a moment. */
export async function tryBackup(
  place: Place,
  keyFile: string,
  told: (bytes: number) => void,
): Promise<readonly string[]> {
  const pieces = await piecesIn(place, firstTime)
  const masters = await mastersIn(keyFile)
  const problems: string[] = []
  const check = async (work: () => unknown): Promise<void> => {
    try {
      await work()
    } catch (error) {
      if (!(error instanceof BackupError || error instanceof SnapshotError)) throw error
      if (!problems.includes(error.message)) problems.push(error.message)
    }
  }
  for (const piece of pieces) {
    await check(async () => (await openPiece(place, piece, masters, told)).handle.close())
    await check(() => chainTo(pieces, piece.revision, piece.takenAt))
  }
  if (problems.length === 0) await check(() => restoreForAMoment(place, pieces.at(-1), keyFile))
  return problems
}

async function restoreForAMoment(place: Place, newest: Piece | undefined, keyFile: string): Promise<void> {
  if (newest === undefined) throw new BackupError(`There is no backup in ${place.name}.`)
  await withScratchFolder('kvorum-verify-', async folder => {
    const argv = [`--data-dir=${join(folder, 'data')}`, `--encryption-key-file=${keyFile}`]
    const loaded = loadConfig({ argv, environment: {}, readFile: () => '' })
    if (loaded.kind !== 'run')
      throw new BackupError('The trial restore cannot run: its settings are invalid.')
    const backup = { place, revision: newest.revision, time: newest.takenAt }
    await restoreSnapshot({
      ...{ file: place.name, backup, config: loaded.config },
      ...{ skipHashCheck: false, bumpRevision: 0 },
    })
  })
}
