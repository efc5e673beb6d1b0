import type { Entry, Index } from '@kvorum/model'

/**
 * How many bytes of a group's log lie behind which index, roughly, so that purging can go by bytes as
 * well as by entries. Only of what this start appended: what was there before counts as one piece
 * that ends where the log was found to end.
 */
export interface LogBytes {
  /** Ascending in both. `total` counts every byte appended up to and including `index`. */
  readonly marks: { readonly index: Index; readonly total: number }[]
  total: number
  /** Bytes between two marks. */
  readonly markEvery: number
  /** The mean size of the entries that this start found. */
  readonly foundEntryBytes: number
  /** Up to here the log is to be purged whatever followers may want; see logBudget.ts. */
  cutAt: Index
}

const MARKS = 64
/** What an entry costs beside its data. */
const ENTRY_BYTES = 32

export const createLogBytes = (lastIndex: Index, catchUpBytes: number, foundEntryBytes = 0): LogBytes => ({
  marks: [{ index: lastIndex, total: 0 }],
  total: 0,
  markEvery: Math.ceil(catchUpBytes / MARKS),
  foundEntryBytes,
  cutAt: 0,
})

export function countAppended(log: LogBytes, entries: readonly Entry[]): void {
  const first = entries[0]
  if (first === undefined) return
  // What is written again from an earlier index on replaces what the marks beyond it spoke of.
  while (log.marks.length > 0 && log.marks.at(-1)!.index >= first.index) log.marks.pop()
  for (const { index, data } of entries) {
    log.total += data.length + ENTRY_BYTES
    const last = log.marks.at(-1)
    if (last === undefined || log.total - last.total >= log.markEvery)
      log.marks.push({ index, total: log.total })
  }
}

/** Forgets what was purged, all but the newest mark at or below it. */
export function countPurged(log: LogBytes, base: Index): void {
  while (log.marks.length > 1 && log.marks[1]!.index <= base) log.marks.shift()
}

/** Bytes appended up to an index, rounded down to the last mark; 0 where no mark is so early. */
export function bytesUpTo(log: LogBytes, index: Index): number {
  const { marks } = log
  for (let at = marks.length - 1; at >= 0; at--) if (marks[at]!.index <= index) return marks[at]!.total
  return 0
}

/** The first index that may be purged up to so that no more than `keep` bytes stay; 0 when all may stay. */
export function purgeableByBytes(log: LogBytes, keep: number): Index {
  let index = 0
  for (const mark of log.marks) {
    if (log.total - mark.total <= keep) break
    index = mark.index
  }
  return index
}

/** Of the entries behind `from`, up to `to`. Entries between two marks are taken to be of one size. */
export const estimateBytes = (log: LogBytes, from: Index, to: Index, lastIndex: Index): number =>
  estimateUpTo(log, to, lastIndex) - estimateUpTo(log, from, lastIndex)

function estimateUpTo({ marks, total, foundEntryBytes }: LogBytes, index: Index, lastIndex: Index): number {
  const at = marks.findLastIndex(mark => mark.index <= index)
  const before = marks[at]
  const next = marks[at + 1] ?? { index: lastIndex, total }
  if (before === undefined) return next.total - (next.index - index) * foundEntryBytes
  const share = index === before.index ? 0 : (index - before.index) / (next.index - before.index)
  return before.total + share * (next.total - before.total)
}
