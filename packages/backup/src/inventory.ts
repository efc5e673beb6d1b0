import { decodePiece, fileNameOf, isFileName, NEWER, noteNameOf, numberOf, type Piece } from './piece.js'
import { BackupError, type Place } from './place.js'
import type { PickTimes } from './times.js'
import { readUnfinished } from './unfinished.js'

/** A file whose note is damaged or missing, so that it cannot be used. */
export interface Flaw {
  readonly number: number
  readonly problem: string
}

/** Both lists are oldest first. */
export interface Inventory {
  readonly pieces: readonly Piece[]
  readonly flaws: readonly Flaw[]
}

/**
 * What a place holds. Throws BackupError if a file is from a newer version, or from another cluster than the rest.
 * `pick`: which of each file's times stay in memory.
 */
export async function inventoryOf(place: Place, pick: PickTimes = times => times): Promise<Inventory> {
  const names = await place.names()
  const numbers = new Set(names.flatMap(name => numberOf(name) ?? []))
  const withFile = new Set(names.filter(isFileName).map(numberOf))
  const unfinished = numberOf((await readUnfinished(place))?.name ?? '')
  const pieces: Piece[] = []
  const flaws: Flaw[] = []
  for (const number of [...numbers].sort((a, b) => a - b)) {
    const name = noteNameOf({ number })
    const text = await place.readNote(name)
    if (text === null && number === unfinished) continue
    const piece = text === null ? 'is missing' : decodePiece(text)
    if (piece === NEWER) throw new BackupError(`${name} in ${place.name} ${NEWER}.`)
    if (typeof piece === 'string' && !withFile.has(number) && !isNext({ pieces, flaws }, number)) continue
    if (typeof piece !== 'string' && piece.number === number)
      pieces.push({ ...piece, times: pick(piece.times) })
    else
      flaws.push({
        number,
        problem: `${name} in ${place.name} ${typeof piece === 'string' ? piece : 'was renamed'}.`,
      })
  }
  checkOneCluster(pieces)
  return { pieces, flaws }
}

/** A damaged note without a file is ours only if it continues the numbers. Others, such as 20260301.json, are the user's. */
const isNext = ({ pieces, flaws }: Inventory, number: number): boolean =>
  number === Math.max(pieces.at(-1)?.number ?? 0, flaws.at(-1)?.number ?? 0) + 1

export const piecesIn = async (place: Place, pick?: PickTimes): Promise<readonly Piece[]> =>
  (await inventoryOf(place, pick)).pieces

/** The last file, if it cannot be used. The backup then ends earlier than its owner expects. */
export const flawAtEnd = ({ pieces, flaws }: Inventory): Flaw | undefined =>
  flaws.findLast(({ number }) => number > (pieces.at(-1)?.number ?? 0))

function checkOneCluster([first, ...rest]: readonly Piece[]): void {
  const other = rest.find(({ cluster }) => cluster !== first!.cluster)
  if (other !== undefined)
    throw new BackupError(
      `${fileNameOf(first!)} is from cluster ${first!.cluster}, but ${fileNameOf(other)} is from cluster ${other.cluster}. ` +
        'Keep the backups of each cluster in a directory of their own.',
    )
}
