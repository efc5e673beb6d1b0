import type { Millis } from '@kvorum/model'
import type { Raft } from './raft.js'

/**
 * A follower whose owner cannot reach the leader need not sit out the election timeout. It doubts its leader: it answers
 * requests for votes, and campaigns after a short wait. Any message from the leader ends the doubt.
 *
 * No guarantee depends on the election timeout, so a mistake costs an election at most. It takes a majority to make that mistake,
 * because the others still ignore the pre-vote.
 */

/** A replica that would serve badly keeps its timer. */
export function onLeaderLost(raft: Raft, waitMs: Millis): void {
  if (raft.role !== 'follower' || raft.leader === 0 || raft.doubtsLeader) return
  raft.doubtsLeader = true
  if (!raft.lost && !raft.reluctant) raft.electionDue = Math.min(raft.electionDue, raft.now + waitMs)
}

export function onLeaderFound(raft: Raft): void {
  callOffEarlyCampaign(raft)
  raft.doubtsLeader = false
}

/** The usual timeout applies again. */
export function callOffEarlyCampaign(raft: Raft): void {
  if (raft.doubtsLeader) raft.electionDue = Math.max(raft.electionDue, usualDue(raft))
}

/** When to try again if an early campaign is ignored: at the usual timeout. Infinity if the campaign is not early. */
export const retryDue = (raft: Raft): Millis =>
  raft.doubtsLeader && usualDue(raft) > raft.now ? usualDue(raft) : Infinity

const usualDue = ({ contactAt, electionTimeout }: Raft): Millis => contactAt + electionTimeout
