import type { Revision } from '@kvorum/model'
import { fileNameOf, noteNameOf, type Piece } from './piece.js'
import { BackupError } from './place.js'

/**
 * The files that restore `revision`: a full one, and the changes after it. Users and leases come from the last of them, so
 * that is the earliest possible one that was taken at `time` or later. Throws BackupError if something is missing.
 */
export function chainTo(pieces: readonly Piece[], revision: Revision, time = 0): readonly Piece[] {
  const newest = pieces.at(-1)
  if (newest === undefined) throw new BackupError('There is no backup here.')
  // An earlier file has a later date if a clock was wrong.
  const exact = pieces.findIndex(piece => piece.takenAt === time && piece.revision >= revision)
  let problem: string | undefined
  for (const [end, piece] of pieces.entries()) {
    if (end < exact || piece.revision < revision || piece.takenAt < time) continue
    const chain = chainEndingAt(pieces, end)
    if (typeof chain !== 'string' && chain[0]!.since <= revision) return chain
    problem ??= typeof chain === 'string' ? chain : notCovered(pieces, chain[0]!)
  }
  throw new BackupError(problem ?? `The backup ends at revision ${newest.revision}, before ${revision}.`)
}

/** From the last full file up to the one at this index. A string says why they do not form a chain. */
export function chainEndingAt(pieces: readonly Piece[], end: number): readonly Piece[] | string {
  for (let at = end; ; at--) {
    const [piece, before] = [pieces[at]!, pieces[at - 1]]
    if (piece.kind === 'full') return pieces.slice(at, end + 1)
    if (before?.number !== piece.number - 1)
      return `${missingBefore(piece)} ${fileNameOf(piece)} cannot be restored without it.`
    if (piece.since !== before.revision) return `${fileNameOf(piece)} does not follow ${fileNameOf(before)}.`
  }
}

const missingBefore = ({ number }: Piece): string =>
  `File number ${number - 1} of the backup is missing: ${noteNameOf({ number: number - 1 })} does not exist or is damaged.`

/** Why the revisions just before those of a full file cannot be restored. */
function notCovered(pieces: readonly Piece[], full: Piece): string {
  const before = pieces[pieces.indexOf(full) - 1]
  if (before === undefined) return `The backup only goes back to revision ${full.since}.`
  if (before.number !== full.number - 1) return missingBefore(full)
  return `The changes between revision ${before.revision} and ${full.since} were compacted before they were backed up.`
}

export interface Stretch {
  readonly first: Revision
  readonly last: Revision
}

/** The revisions that can be restored. There are gaps where a file is missing, or history was compacted before it was backed up. */
export function stretchesOf(pieces: readonly Piece[]): readonly Stretch[] {
  const stretches: Stretch[] = []
  for (const [at, { since, revision }] of pieces.entries()) {
    if (typeof chainEndingAt(pieces, at) === 'string') continue
    const joined = since <= (stretches.at(-1)?.last ?? -1) + 1 ? stretches.pop() : undefined
    stretches.push({ first: joined?.first ?? Math.max(1, since), last: revision })
  }
  return stretches
}

const written = (time: number): string => new Date(time).toISOString()

/**
 * The newest revision at a time. Throws BackupError if the backup does not cover that time. Of the times of each file, it may
 * only rely on those that `timesAround` picks.
 */
export function revisionAt(pieces: readonly Piece[], time: number): Revision {
  const last = pieces.at(-1)
  if (last === undefined) throw new BackupError('There is no backup here.')
  // A restore prints this date, so that the other members get all of the same file.
  const exact = pieces.find(({ takenAt }) => takenAt === time)
  if (exact !== undefined) return exact.revision
  if (time > last.takenAt)
    throw new BackupError(`The backup ends at ${written(last.takenAt)}, before ${written(time)}.`)
  const revisions = new Set(firstAfter(pieces, time).map(at => revisionIn(pieces, at, time)))
  if (revisions.size === 1) return [...revisions][0]!
  const choices = [...revisions].map(revision => `--at=${revision}`).join(' or ')
  throw new BackupError(
    `The dates of the files around ${written(time)} are out of order, because a clock was wrong. Check them with kvorum backup list, and use ${choices}`,
  )
}

/** The indexes of the files at which the dates pass this time. There are several only if a clock was wrong. */
const firstAfter = (pieces: readonly Piece[], time: number): number[] =>
  [...pieces.keys()].filter(at => pieces[at]!.takenAt > time && (pieces[at - 1]?.takenAt ?? -Infinity) < time)

/** According to the file at this index, and those before it. */
function revisionIn(pieces: readonly Piece[], at: number, time: number): Revision {
  const [piece, before] = [pieces[at]!, pieces[at - 1]]
  const found = piece.times.findLast(each => each.time <= time)
  if (before !== undefined && (found?.revision ?? 0) < before.revision && endsAfter(before, piece, time))
    return stillIn(piece, revisionIn(pieces, at - 1, time))
  if (found !== undefined) return Math.max(found.revision, before?.revision ?? 0)
  if (before !== undefined && piece.since <= before.revision) return before.revision
  const since = written(Math.min(piece.times[0]?.time ?? Infinity, piece.takenAt))
  throw new BackupError(
    before === undefined
      ? `The backup only goes back to ${since}.`
      : `The backup has nothing between ${written(before.takenAt)} and ${since}. ${notCovered(pieces, piece)}`,
  )
}

/** A file is dated by the start of its run. Its data was read later, and may have writes from after that date. */
const endsAfter = (piece: Piece, next: Piece, time: number): boolean =>
  [...piece.times, ...next.times].some(each => each.revision <= piece.revision && each.time > time)

/** A restore at a time goes through the first file after it, which must reach back to the revision. */
function stillIn(piece: Piece, revision: Revision): Revision {
  if (piece.kind === 'changes' || piece.since <= revision) return revision
  throw new BackupError(
    `The revision of that time was compacted before the next file was taken. To restore it from an earlier file, use --at=${revision}`,
  )
}
