import { LIMITS, type GroupId, type Millis } from '@kvorum/model'
import { note, type Group, type Turn } from '../state/state.js'

/** How a replica gets its rows back when they were damaged, and when it does not. */
export interface Repairs {
  /** When its rows were found damaged lately, in this life of the process. */
  foundAt: readonly Millis[]
  /** So often that whatever is written to this disk would be damaged, too: no snapshot is taken any more. */
  givenUp: boolean
  /** Since when it has no rows and nobody sends it any; null: it has, or somebody does. */
  waitsSince: Millis | null
  /** The log says so. */
  told: boolean
}

export const createRepairs = (): Repairs => ({ foundAt: [], givenUp: false, waitsSince: null, told: false })

/** The rows of a replica were found damaged, once more. */
export function countDamage(turn: Turn, { id, repairs }: Group): void {
  const recent = repairs.foundAt.filter(at => turn.now - at < LIMITS.repairsWithinMs)
  repairs.foundAt = [...recent, turn.now]
  if (repairs.givenUp || recent.length < LIMITS.repairsMax) return
  repairs.givenUp = true
  note(
    turn,
    'error',
    'The data of a replica was damaged repeatedly. It serves no requests and is no longer repaired. ' +
      'Check the disk of this machine, then restart this member to repair the replica',
    { group: id, times: repairs.foundAt.length },
  )
}

/** Whether a replica without rows has waited for so long that somebody has to hear of it. */
export const isUnfilled = ({ repairs }: Group): boolean => repairs.told

/** It is damaged, and stays so until an operator steps in. */
export const isBeyondRepair = (group: Group): boolean =>
  group.quarantined !== null && (group.raft === null || group.repairs.givenUp || isUnfilled(group))

export function isAnyBeyondRepair({ state }: Turn, ids: readonly GroupId[]): boolean {
  return ids.some(id => {
    const group = state.groups.get(id)
    return group !== undefined && isBeyondRepair(group)
  })
}

/** Done from time to time. Where no member has the data, nobody but the operator can bring it back. */
export function noticeUnfilled(turn: Turn, { id, raft, installing, waitingOffer, repairs }: Group): void {
  if (raft === null || !raft.lost || installing !== null || waitingOffer !== null || repairs.givenUp) {
    repairs.waitsSince = null
    repairs.told = false
    return
  }
  repairs.waitsSince ??= turn.now
  if (repairs.told || turn.now - repairs.waitsSince < LIMITS.unfilledMs) return
  repairs.told = true
  note(
    turn,
    'error',
    'A replica has no data, and no member is sending it a snapshot. It serves no requests. Start the members that ' +
      'have the data. If none has it, restore it from a snapshot file: `kvorum snapshot restore`',
    { group: id },
  )
}
