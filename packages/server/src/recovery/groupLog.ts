import { LIMITS, type Entry, type GroupId, type Index, type LogBase, type Millis } from '@kvorum/model'
import type { StoredLog } from '../offline/storedLog.js'
import { SnapshotError } from '../snapshot/sourceFile.js'

/** What a member's log adds to the state that its store has of one group. */
export interface GroupLog {
  /** It has every entry that the replica ever acknowledged. */
  readonly isWhole: boolean
  /** Entries up to here are known to be committed. Later ones may have been. */
  readonly commit: Index
  /** When its last entry was proposed; 0: not known. */
  readonly lastTime: Millis
  readonly entries: AsyncIterable<Entry> | readonly Entry[]
}

export function logAfter(log: StoredLog, group: GroupId, stored: LogBase): GroupLog {
  const found = log.groups.find(each => each.group === group)
  const nothing = { commit: stored.index, lastTime: 0, entries: [] }
  if (found === undefined) return { ...nothing, isWhole: !log.groupsInDoubt }
  const { corrupt, base, termRuns, lastIndex, lastTime, hardState } = found
  if (corrupt !== null || base.index > stored.index) return { ...nothing, isWhole: false }
  const term =
    base.index === stored.index ? base.term : termRuns.findLast(({ first }) => first <= stored.index)?.term
  // A snapshot has overtaken this log.
  if (stored.index > lastIndex || term !== stored.term) return { ...nothing, isWhole: true }
  const commit = Math.max(stored.index, hardState.commit)
  return { isWhole: true, commit, lastTime, entries: entriesOf(log, group, stored.index + 1, lastIndex) }
}

async function* entriesOf(
  { reader }: StoredLog,
  group: GroupId,
  from: Index,
  to: Index,
): AsyncGenerator<Entry> {
  for (let next = from; next <= to;) {
    const read = await reader.readEntries(group, next, to, LIMITS.pageBytesMax)
    if (!read.ok || read.entries.length === 0)
      throw new SnapshotError(`Entry ${next} in the log of shard ${group} cannot be read.`)
    yield* read.entries
    next += read.entries.length
  }
}
