import { LIMITS, type Revision, type Term } from '@kvorum/model'

/**
 * Each new leader of the meta group skips the revisions that its predecessor had reserved. Retention by revision must
 * not count those, or one election would use it all up. No member knows exactly where a gap is, so every term counts as
 * a gap of the full size: in doubt, more history is kept.
 */
export interface RevisionGaps {
  /** Oldest first. The gaps above `revision` were all left by terms after `term`. */
  marks: Moment[]
  last: Moment
}

/** The newest revision, and the term of the meta group; term 0 while a single shard numbers its own writes. */
export interface Moment {
  readonly revision: Revision
  readonly term: Term
}

const BEGINNING: Moment = { revision: 0, term: 0 }

export const createRevisionGaps = (): RevisionGaps => ({ marks: [BEGINNING], last: BEGINNING })

export function noteMoment(gaps: RevisionGaps, now: Moment): void {
  const { marks, last } = gaps
  gaps.last = now
  // The gap of a term shows with its first write. So only a revision that is new since `last` is past the gap of that term.
  if (now.revision <= last.revision || last.term <= marks.at(-1)!.term) return
  if (marks.length < LIMITS.compactionNotesMax) marks.push({ revision: now.revision, term: last.term })
}

/** The newest revision that has `keep` revisions above it, gaps not counted. Forgets the marks below it. */
export function revisionKeeping(gaps: RevisionGaps, keep: number): Revision {
  const { revision, term } = gaps.last
  const allowedBy = (mark: Moment): Revision =>
    revision - keep - Math.max(0, term - mark.term) * LIMITS.oracleWindow
  const at = gaps.marks.findLastIndex(mark => allowedBy(mark) >= mark.revision)
  if (at < 0) return 0
  gaps.marks.splice(0, at)
  return allowedBy(gaps.marks[0]!)
}
