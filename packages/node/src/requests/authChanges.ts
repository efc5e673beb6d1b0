import { META_GROUP, rangeContains, type AuthState, type ClientRequest } from '@kvorum/model'
import { decodeMetaCommand, type SplitOperation } from '@kvorum/placement'
import type { HeldAnswer } from '../calls/authFences.js'
import { answerCall, openCall } from '../calls/calls.js'
import { isCrowded } from '../consensus/beatOutbox.js'
import { leads, metaOf } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'
import { appliedFence, fenceHere } from '../transactions/fencing.js'
import { routeCall } from './dispatch.js'

/** Users and roles as the meta group has them here; null while it has no state. */
export const authOf = (state: NodeState): AuthState | null => metaOf(state)?.auth ?? null

/** Only these have to wait for all shards. If logins did too, one shard without a majority would lock everybody out. */
function changesRights(request: ClientRequest): boolean {
  const meta = request.kind === 'meta' ? decodeMetaCommand(request.command) : null
  return meta?.kind === 'auth' && meta.command.kind !== 'tokenIssue' && meta.command.kind !== 'tokenRenew'
}

/** Answers in this turn where every shard is known to hold the newest change already. Many shards are checked once for all answers. */
export function answerWhenFenced(turn: Turn, held: Omit<HeldAnswer, 'fence'>): void {
  const fence = changesRights(held.call.request) ? (authOf(turn.state)?.fence ?? 0) : 0
  turn.state.authFences.held.push({ ...held, fence })
  if (isCrowded(turn.state)) turn.state.authFences.moved = true
  else driveAuthChanges(turn)
}

/**
 * Puts the newest change into the log of every shard that lacks it: the meta group's leader does, and whoever has
 * an answer that waits for it. An entry too many does no harm.
 */
export function driveAuthChanges(turn: Turn): void {
  const { state } = turn
  state.authFences.moved = false
  const auth = authOf(state)
  const meta = state.groups.get(META_GROUP)
  if (auth === null || meta === undefined) return
  if (auth.fence > 0 && (leads(meta) || state.authFences.held.length > 0)) sendFences(turn, auth)
  if (state.authFences.held.length > 0) releaseAnswers(turn)
}

function sendFences(turn: Turn, auth: AuthState): void {
  const { authFences, options, shards } = turn.state
  const fence = { revision: auth.fence, enabled: auth.enabled }
  for (const { group } of shards.shards) {
    if (appliedFence(turn.state, group) >= auth.fence) continue
    if ((authFences.askedUntil.get(group) ?? 0) > turn.now) continue
    const until = turn.now + options.electionTimeoutMs * 2
    authFences.askedUntil.set(group, until)
    const call = openCall(turn, { kind: 'self' }, { kind: 'authFence', group, fence }, until)
    if (call !== null) routeCall(turn, call)
  }
}

/** A split may have happened elsewhere before the fence arrived. Then the left half's fence says nothing about the right half. */
function fenceOfRight(state: NodeState, { group, right, at }: SplitOperation): number {
  const left = state.groups.get(group)
  const range = left?.machine.shard?.range
  const own = left !== undefined && range !== undefined && rangeContains(range, at) ? fenceHere(left) : 0
  return Math.max(own, state.operating.get(right)?.inheritedFence ?? 0, appliedFence(state, right))
}

function releaseAnswers(turn: Turn): void {
  const { state } = turn
  const splits = metaOf(state)?.operations ?? []
  const least = Math.min(
    ...state.shards.shards.map(({ group }) => appliedFence(state, group)),
    ...splits.map(split => fenceOfRight(state, split)),
  )
  const ready = state.authFences.held.filter(({ call, fence }) => call.done || fence <= least)
  if (ready.length === 0) return
  state.authFences.held = state.authFences.held.filter(held => !ready.includes(held))
  for (const { call, header, body } of ready) answerCall(turn, call, header, body)
}
