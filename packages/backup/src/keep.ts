import { fileNameOf, noteNameOf, type Piece } from './piece.js'
import type { Place } from './place.js'

/** Those that only serve moments longer ago than `keepMs`: they stand before the last full file that is as old. */
export function outdated(pieces: readonly Piece[], keepMs: number, now: number): readonly Piece[] {
  const isOld = ({ takenAt }: Piece): boolean => takenAt <= now - keepMs
  // What follows a recent file is recent, too, even if a wrong clock has dated it earlier.
  const recent = pieces.findIndex(piece => !isOld(piece) && piece.takenAt <= now)
  const base = pieces
    .slice(0, recent < 0 ? undefined : recent)
    .findLastIndex(piece => piece.kind === 'full' && isOld(piece))
  return pieces.slice(0, Math.max(0, base))
}

/** In an order in which the next call finishes the job if this one is interrupted. */
export async function removePieces(place: Place, pieces: readonly Piece[]): Promise<void> {
  for (const piece of pieces.toReversed()) {
    await place.remove(fileNameOf(piece))
    await place.remove(noteNameOf(piece))
  }
}

/** Whether a full file is due: where it is long ago, or the changes since then take as much room as it does. */
export function isFullDue(pieces: readonly Piece[], everyMs: number, now: number): boolean {
  const base = pieces.findLastIndex(({ kind }) => kind === 'full')
  const full = pieces[base]
  if (full === undefined) return true
  const changed = pieces.slice(base + 1).reduce((sum, { bytes }) => sum + bytes, 0)
  return now - full.takenAt >= everyMs || changed > Math.max(full.bytes, CHANGES_LEAST)
}

/** Files of a few changes are mostly room: of a small store there may be many. */
const CHANGES_LEAST = 64 * 1024 * 1024
