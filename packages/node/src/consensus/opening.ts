import type { Millis, ReplicaId, Term } from '@kvorum/model'
import { hasQuorum, type Raft } from '@kvorum/raft'
import { nodeOfReplica } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import { stepGroup } from './consensus.js'

/**
 * After a start nobody need wait for an election timeout. As soon as a majority of the voters is there they ask for the
 * leadership in turn, beginning with the first one: that one leads all groups of a cluster that starts as a whole.
 * The next one's turn matters where the first has the shorter log, or asked somebody who was not ready yet. Where
 * somebody is being voted for, nobody else asks; and where there is a leader, the pre-vote finds out and nothing happens.
 */
export interface Opening {
  /** When a majority was there first; null: it has not been. */
  begun: Millis | null
  term: Term
  /** Somebody has asked, and is left the time to win. */
  heldUntil: Millis
}

export const createOpening = (): Opening => ({ begun: null, term: 0, heldUntil: 0 })

/** Of one voter, in heartbeats: in the second it asks again, if those whom it asked were not ready. */
const TURN_BEATS = 2
/** Among more than three voters, the first two may both have logs that are too short. The third must not wait long. */
const turnBeats = ({ config }: Raft): number => (config.voters.length > 3 ? 1 : TURN_BEATS)
/** In heartbeats: a vote is written down by both sides. */
const VOTE_BEATS = 3
/** In election timeouts; then the timers of raft have taken over. */
const OPENING_TIMEOUTS = 2

/** Whether an election was asked for. */
export function openElection(turn: Turn, group: Group): boolean {
  const { state, now } = turn
  const { raft, opening } = group
  if (opening === null || raft === null || !state.admission.admitted) return false
  if (raft.leader !== 0) {
    group.opening = null
    return false
  }
  const present = presentVoters(turn, group, raft)
  if (!hasQuorum(raft.config, new Set(present))) return false
  const { electionTimeoutMs, heartbeatMs } = state.options
  if (opening.begun === null) {
    opening.begun = now
    opening.term = raft.term
  }
  if (now - opening.begun > OPENING_TIMEOUTS * electionTimeoutMs) group.opening = null
  if (raft.term !== opening.term) {
    opening.term = raft.term
    opening.heldUntil = now + VOTE_BEATS * heartbeatMs
  }
  const turns = Math.floor((now - opening.begun) / (turnBeats(raft) * heartbeatMs))
  if (now < opening.heldUntil || present[turns % present.length] !== raft.id) return false
  opening.heldUntil = now + heartbeatMs
  stepGroup(turn, group, { kind: 'campaign', now })
  return true
}

function presentVoters({ state }: Turn, group: Group, raft: Raft): ReplicaId[] {
  return raft.config.voters.filter(voter => {
    const node = nodeOfReplica(group, voter)
    return node === state.options.self || (node !== null && state.peers.get(node)?.trusted === true)
  })
}
