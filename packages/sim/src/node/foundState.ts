import type { BootIdentity, Entry, GroupId } from '@kvorum/model'
import type { RecoveredGroup } from '@kvorum/node'
import type { Found, FoundGroup } from '../cluster/observer.js'
import { Failure } from '../invariants/failure.js'
import type { Station } from '../network/partition.js'
import type { LogJobs } from './logJobs.js'
import type { StoredState } from './storedState.js'
import type { Witness } from './witness.js'

/** What the observer has to know of the disks that a start found. */
export interface Disks {
  readonly station: Station
  readonly life: number
  readonly damaged: boolean
  readonly rotten: boolean
  readonly jobs: LogJobs
  readonly observer: Witness
  readonly stored: ReadonlyMap<GroupId, StoredState>
}

export function foundOn(
  disks: Disks,
  identity: BootIdentity,
  admitted: boolean,
  groups: readonly RecoveredGroup[],
): Found {
  const found = new Map<GroupId, FoundGroup>()
  for (const { group, hardState, base, lastIndex, corrupt } of groups) {
    if (corrupt !== null) continue
    const entries = lastIndex > base.index ? wholeLog(disks, group, base.index + 1, lastIndex) : []
    const marks = entries.map(entry => disks.observer.mark(entry))
    found.set(group, { group, ...hardState, base, entries: marks, stored: disks.stored.get(group)! })
  }
  const { station, life, damaged, rotten } = disks
  return { station, life, identity, admitted, damaged: damaged || rotten, rotten, groups: found }
}

function wholeLog(
  { jobs, damaged, station }: Disks,
  group: GroupId,
  from: number,
  to: number,
): readonly Entry[] {
  const read = jobs.read(group, from, to, Infinity)
  if (read.ok && read.entries.length === to - from + 1) return read.entries
  // Damage that recovery did not find would be found here; the node finds it when it reads.
  if (damaged) return []
  throw new Failure('a recovered log cannot be read', { node: station, group, from, to })
}
