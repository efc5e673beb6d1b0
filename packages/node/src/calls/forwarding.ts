import type { GroupId, NodeId } from '@kvorum/model'
import { sendTo, type Group, type NodeState, type Turn } from '../state/state.js'
import { failCall, type Call } from './calls.js'
import { awaitLeader } from './stages.js'
import { witnessFor } from './witnesses.js'

/**
 * Whether a question sent there now is heard, and its answer here. What is sent to a member before it has written
 * down this start is thrown away, and nobody is told: the call would wait until its deadline.
 *
 * A removed member takes that risk. Nobody welcomes it after a restart, and it may have a merge to finish.
 */
export function canForwardTo({ peers, roster, options }: NodeState, node: NodeId): boolean {
  const peer = peers.get(node)
  if (peer === undefined || !peer.connected || !peer.trusted) return false
  return peer.listens || roster.removed.includes(options.self)
}

/** Sends a call on to another node; its answer comes back under the id that travels with it. */
export function forwardCall(turn: Turn, call: Call, group: GroupId, node: NodeId): void {
  const { calls, counters } = turn.state
  const id = calls.nextForward++
  calls.forwarded.set(id, { call, to: node })
  call.forward = id
  counters.forwarded++
  const { request } = call
  const witness = witnessFor(turn.state, call, group, node)
  if (witness === null) sendTo(turn, node, { kind: 'request', id, group, request })
  else sendTo(turn, node, { kind: 'request', id, group, request, witness })
}

/** Nothing came of sending it on: it waits for another node, unless only that one would do. */
export function takeBack(turn: Turn, group: Group, call: Call): void {
  call.mayHaveEffect = false
  if (call.origin.kind === 'hash') failCall(turn, call, 'unhealthy')
  else awaitLeader(turn, group, call)
}
