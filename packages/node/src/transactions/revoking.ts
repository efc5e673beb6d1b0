import { isAttachedElsewhere } from '@kvorum/machine'
import type { Millis } from '@kvorum/model'
import { failCall, type Call } from '../calls/calls.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { leads } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import type { Task } from './state.js'

/** Before every try: whether it is still this leader's to end the lease, by a transaction. If not, the call moves on. */
export function mayGoOn(turn: Turn, call: Call, task: Task): boolean {
  if (task.kind !== 'revoke') return true
  const group = turn.state.groups.get(task.home)
  const shard = group === undefined ? null : shardOfGroup(group)
  const isLeader = group !== undefined && leads(group) && group.ledTerm === task.term
  if (isLeader && shard !== null && isAttachedElsewhere(shard, task.lease) && !isLateExpiry(group, call))
    return true
  // The time of a lease is up by the clock of one leadership.
  if (call.origin.kind === 'self') failCall(turn, call, 'leaderChanged')
  else turn.routing.push(call)
  return false
}

/** The lease that expired is gone already, or about to be. Its id may have been granted again. */
export const isLateExpiry = ({ leases }: Group, { origin, request }: Call): boolean =>
  origin.kind === 'self' &&
  request.kind === 'leaseRevoke' &&
  (leases?.revoking.has(request.id) !== true || leases.ending.has(request.id))

/**
 * How many shards take part in the ends of leases that this node coordinates, until all of them have ended their part. Those older
 * than `ageMax` do not count: they may wait for a shard that is down.
 */
export function partsOfRevocations({ state, now }: Turn, ageMax: Millis): number {
  let count = 0
  for (const { work, since, parts } of state.transactions.running)
    if (work.task.kind === 'revoke' && now - since < ageMax) count += parts.size
  return count
}
