import { chainEndingAt } from './archive.js'
import { hashAtEnd } from './checkFile.js'
import { piecesIn } from './inventory.js'
import { outdated, removePieces } from './keep.js'
import { fileNameOf, type Piece } from './piece.js'
import { DiskFullError } from './place.js'
import { takePiece, type Taking } from './take.js'
import { firstTime } from './times.js'

/**
 * Like takePiece, but if the disk is full, it deletes the files that are not needed to go back `keepMs` (null: all are needed),
 * and tries once more. After any other failure, deleting would not help, and the old files may be all that is left.
 */
export async function takeMakingRoom(taking: Taking, keepMs: number | null): Promise<Piece> {
  try {
    return await takePiece(taking)
  } catch (error) {
    if (!(error instanceof DiskFullError) || keepMs === null) throw error
    const pieces = await piecesIn(taking.place, firstTime)
    const old = outdated(pieces, keepMs, taking.now())
    if (old.length === 0) throw error
    const problem = await problemOfNewest(taking, pieces)
    if (problem !== null) throw new DiskFullError(`${error.message} Expired files are kept: ${problem}`)
    await removePieces(taking.place, old)
    taking.warn(`${error.message} Removed the expired files, up to ${fileNameOf(old.at(-1)!)}; trying again.`)
    return takePiece(taking)
  }
}

/** Why the newest state cannot be restored; null if it can. Its files are read whole, since no new one may take their place. */
async function problemOfNewest(taking: Taking, pieces: readonly Piece[]): Promise<string | null> {
  const chain = chainEndingAt(pieces, pieces.length - 1)
  if (typeof chain === 'string') return chain
  try {
    for (const piece of chain) if (!(await isIntact(taking, piece))) return `${fileNameOf(piece)} is damaged.`
    return null
  } catch (error) {
    return (error as Error).message
  }
}

async function isIntact({ place, disguise }: Taking, piece: Piece): Promise<boolean> {
  const name = fileNameOf(piece)
  const stored = await place.open(name)
  try {
    const file = piece.encrypted ? await disguise?.reader(name, stored) : stored
    return file !== undefined && (await hashAtEnd(file)) === piece.sha256
  } finally {
    await stored.close()
  }
}
