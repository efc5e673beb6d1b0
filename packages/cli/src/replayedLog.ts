import type { ReplayedLog } from '@kvorum/server'

const count = (entries: number): string => (entries === 1 ? '1 entry' : `${entries} entries`)

/** What an operator should know of the log of an etcd that was taken over, a line each. */
export function logLines(log: ReplayedLog, committedOnly: boolean): string[] {
  const { entries, unsure, index, term, short, torn, members } = log
  const lines: string[] = []
  if (entries > 0)
    lines.push(
      `Applied ${count(entries)} from its log that ${entries === 1 ? 'was' : 'were'} not in its database.`,
    )
  if (unsure > 0)
    lines.push(
      `It is not known whether the last ${count(unsure)} of its log ${unsure === 1 ? 'was' : 'were'} committed. ` +
        (committedOnly
          ? 'They were omitted (--committed-only).'
          : 'They are included, because they may be acknowledged writes; --committed-only omits them.'),
    )
  if (short)
    lines.push('Its log ends before its database: a part of the log is lost, perhaps with the last writes.')
  if (torn)
    lines.push(
      'Its log ends in an incomplete write, which was omitted. That is normal after a crash. If this directory is a copy, ' +
        'check that the copy is complete. If etcd was stopped cleanly, the log is damaged, and acknowledged writes may be missing.',
    )
  if (members > 1)
    lines.push(
      `That cluster had ${members} members, and this one's data ends at term ${term}, entry ${index}. If another member ` +
        'ends at a higher term, or at a later entry of the same term, it has newer data.',
    )
  return lines
}
