import type { Message } from '@kvorum/raft'
import { fatal, note, type Group, type Turn } from '../state/state.js'

export const LOST_ENTRIES =
  'The log of this member lacks entries that it had acknowledged: its data directory was rolled back, or its disk lost synced writes. ' +
  'Start the member with the directory of its last run, or replace it with a new member that has an empty directory: `kvorum member replace`.'

/**
 * A heartbeat commits no more than the follower has acknowledged, so one that goes beyond its log proves a loss. This finds a copy
 * that was made during the member's last run, which its start count does not give away. The member stops: its leader would never
 * send these entries again, and its vote could elect a leader that lacks them.
 */
export function stopIfEntriesLost(turn: Turn, { id, raft }: Group, message: Message): boolean {
  if (message.kind !== 'heartbeat' || raft === null || message.commit <= raft.lastIndex) return false
  if (message.term < raft.term || !raft.mayVote) return false
  note(turn, 'error', 'The leader knows of acknowledged entries that are not in the log of this member', {
    group: id,
    acknowledged: message.commit,
    last: raft.lastIndex,
  })
  fatal(turn, LOST_ENTRIES)
  return true
}
