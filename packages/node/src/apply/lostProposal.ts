import type { Entry } from '@kvorum/model'
import { failCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import type { Group, Turn } from '../state/state.js'

/** Another leader's entry stands where the call's was proposed: it is gone for good, and may be made again. */
export function proposalLost(turn: Turn, group: Group, call: Call): void {
  if (call.done) return
  call.mayHaveEffect = false
  call.stamp = null
  if (call.origin.kind === 'peer') failCall(turn, call, 'leaderChanged')
  else awaitLeader(turn, group, call)
}

/**
 * The first entry of a term is applied, so nothing of an earlier term can be committed behind it. Without this, such a proposal
 * would wait until the log has grown to its index.
 */
export function earlierProposalsLost(turn: Turn, group: Group, first: Entry): void {
  const lost = group.proposals
    .entries()
    .filter(([index, { term }]) => index > first.index && term < first.term)
  for (const [index, { call }] of lost.sort(([a], [b]) => a - b)) {
    group.proposals.delete(index)
    proposalLost(turn, group, call)
  }
}
