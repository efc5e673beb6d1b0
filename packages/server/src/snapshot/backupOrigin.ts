import { chainTo, fileNameOf, firstTime, hashAtEnd, piecesIn, type Piece, type Place } from '@kvorum/backup'
import type { Revision } from '@kvorum/model'
import type { BboltEntry } from '@kvorum/storage'
import { CHANGES, decodeRevisionKey } from './etcdBuckets.js'
import { asSnapshotError, openDatabase, SnapshotError, type Buckets, type SourceFile } from './sourceFile.js'

/** A backup of many files, up to one moment. */
export interface BackupMoment {
  readonly place: Place
  readonly revision: Revision
  /** Users and leases come from the first file that was taken at this time or later. */
  readonly time?: number
}

export interface BackupSource extends Buckets {
  readonly close: () => Promise<void>
}

/**
 * The files that lead to a revision, read as if they were one: keys from all of them, one behind the other, users, leases and alarms
 * from the last. Throws SnapshotError and BackupError.
 */
export async function openBackup(
  { place, revision, time }: BackupMoment,
  masters: readonly Uint8Array[],
): Promise<BackupSource> {
  const chain = chainTo(await piecesIn(place, firstTime), revision, time)
  const open = (piece: Piece): Promise<SourceFile> => openPiece(place, piece, masters)
  // Damage is found before a data directory is created.
  for (const piece of chain.slice(1, -1)) await (await open(piece)).handle.close()
  const base = await open(chain[0]!)
  const last = await open(chain.at(-1)!).catch(async (error: unknown) => {
    await base.handle.close()
    throw error
  })
  return {
    entries: name => {
      if (name === 'key') return keysUpTo(revision, chain, open)
      // From when on there is history, the first file says.
      return (name === 'meta' ? base : last).entries(name)
    },
    close: async () => {
      await base.handle.close()
      await last.handle.close()
    },
  }
}

/** Only where it is what was backed up. */
export async function openPiece(
  place: Place,
  piece: Piece,
  masters: readonly Uint8Array[],
  told?: (bytes: number) => void,
): Promise<SourceFile> {
  const name = fileNameOf(piece)
  const source = await openDatabase(name, await place.open(name), masters)
  const hash = await hashAtEnd(source.handle, told).catch(async (error: unknown) => {
    await source.handle.close()
    throw asSnapshotError(name, error)
  })
  if (hash === piece.sha256) return source
  await source.handle.close()
  throw new SnapshotError(`${name} in ${place.name} is damaged, or was changed.`)
}

async function* keysUpTo(
  revision: Revision,
  chain: readonly Piece[],
  open: (piece: Piece) => Promise<SourceFile>,
): AsyncGenerator<BboltEntry[], void, undefined> {
  for (const piece of chain) {
    const source = await open(piece)
    try {
      for await (const page of source.entries(piece.kind === 'full' ? 'key' : CHANGES)) {
        const taken = page.filter(({ key }) => decodeRevisionKey(key).revision <= revision)
        if (taken.length > 0) yield taken
        if (taken.length < page.length) break
      }
    } finally {
      await source.handle.close()
    }
  }
}
