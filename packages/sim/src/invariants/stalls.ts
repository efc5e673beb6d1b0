import type { GroupId, Millis, PeerMessage } from '@kvorum/model'
import type { Input, NodeState } from '@kvorum/node'
import type { Message } from '@kvorum/raft'
import { raftMessagesIn } from './raftLens.js'
import { check } from './violation.js'

/**
 * I57: a follower whose process stalled for an election timeout does not start an election while a message from its leader
 * waits unread. `runTimers` is the first turn after the stall, which gets none of the `unread` inputs.
 */
export function checkStall(
  state: NodeState,
  now: Millis,
  unread: readonly Input[],
  runTimers: () => void,
): void {
  const stalledMs = now - state.lastTurnAt
  const led = stalledMs < state.options.electionTimeoutMs ? [] : groupsWithNews(state, unread)
  runTimers()
  for (const group of led) {
    const role = state.groups.get(group)?.raft?.role ?? 'follower'
    check(role === 'follower', 'I57', () => ({ member: state.options.name, group, role, stalledMs }))
  }
}

function groupsWithNews({ groups }: NodeState, unread: readonly Input[]): GroupId[] {
  return unread
    .flatMap(input => (input.kind === 'parcels' ? (input.parcels as readonly PeerMessage<Message>[]) : []))
    .flatMap(raftMessagesIn)
    .filter(({ group, message: { from, term } }) => {
      const raft = groups.get(group)?.raft
      return raft?.role === 'follower' && raft.leader === from && raft.term === term
    })
    .map(({ group }) => group)
}
