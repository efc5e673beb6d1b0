import { encodeReply, LIMITS, TRUSTED, type ClientRequest, type LeaseId, type Millis } from '@kvorum/model'
import { isHome } from '@kvorum/machine'
import { isLeaseEnding } from '@kvorum/placement'
import { answerCall, openCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { isUnchecked } from '../state/checking.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { termOf } from '../state/headers.js'
import { nextDueOf, popDue, pushHeap, type Heap } from '../state/heap.js'
import { leads } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import { partsOfRevocations } from '../transactions/revoking.js'
import { endsByTransaction, revokeLease } from './revoke.js'

/**
 * Deadlines of leases, on the leader's monotonic clock. A new leader gives every lease its full time again: it
 * cannot know when its predecessor last renewed one. Expiry is a proposal in the leader's own term, so a leader
 * that was deposed while it slept revokes nothing.
 */
export interface LeaseClock {
  /** Deadlines are kept: this node leads and has applied an entry of its own term. */
  armed: boolean
  readonly deadlines: Map<LeaseId, Millis>
  readonly heap: Heap<{ readonly due: Millis; readonly id: LeaseId }>
  /** Revocation proposed; a renewal comes too late. */
  readonly revoking: Set<LeaseId>
  /** A revocation is in the log, and not applied. A new grant of the id may be behind it. */
  readonly ending: Set<LeaseId>
  /** Revocations of expired leases, oldest first; some may be over. */
  expiries: Call[]
  /** Expired leases whose end is a transaction, oldest first. They wait for each other, and hold up no other lease. */
  readonly spread: Set<LeaseId>
  /** When those are looked at again. */
  spreadDue: Millis
}

export const createLeaseClock = (): LeaseClock => ({
  armed: false,
  deadlines: new Map(),
  heap: [],
  revoking: new Set(),
  ending: new Set(),
  expiries: [],
  spread: new Set(),
  spreadDue: 0,
})

export function disarmLeases(clock: LeaseClock): void {
  clock.armed = false
  clock.deadlines.clear()
  clock.revoking.clear()
  clock.ending.clear()
  clock.heap.length = 0
  clock.expiries = []
  clock.spread.clear()
}

/** Called with every applied entry of the leader's own term; arms once. */
export function armLeases(turn: Turn, group: Group): void {
  const { leases } = group
  const shard = shardOfGroup(group)
  if (leases === null || shard === null || leases.armed || !isHome(shard)) return
  leases.armed = true
  for (const { id, ttl } of shard.leases.values()) setDeadline(leases, id, turn.now + ttl * 1000)
}

/** The state machine granted or removed a lease. */
export function leaseApplied(turn: Turn, group: Group, id: LeaseId): void {
  const { leases } = group
  const shard = shardOfGroup(group)
  if (leases === null || shard === null || !leases.armed) return
  const lease = shard.leases.get(id)
  if (lease !== undefined) {
    if (!leases.deadlines.has(id)) setDeadline(leases, id, turn.now + lease.ttl * 1000)
    return
  }
  leases.deadlines.delete(id)
  leases.revoking.delete(id)
}

function setDeadline(clock: LeaseClock, id: LeaseId, due: Millis): void {
  clock.deadlines.set(id, due)
  pushHeap(clock.heap, { due, id })
  if (clock.heap.length > 1024 + clock.deadlines.size * 4) {
    // Renewals leave old items behind; a long lease renewed often must not fill the heap.
    clock.heap.length = 0
    for (const [lease, at] of clock.deadlines) pushHeap(clock.heap, { due: at, id: lease })
  }
}

/** A revocation that was lost is proposed again after this. */
const REVOKE_RETRY_MS = 3_000
const SPREAD_EVERY_MS = 10

/** Proposes the end of what has expired. Leases that have not been compared with the others' yet end nothing. */
export function expireLeases(turn: Turn, group: Group): void {
  const { leases } = group
  if (leases === null || !leases.armed || isUnchecked(group) || !leads(group)) return
  leases.expiries = leases.expiries.filter(({ done }) => !done)
  for (let left = LIMITS.leaseExpiriesMax - leases.expiries.length; left > 0; left--) {
    const id = nextExpired(leases, turn.now)
    if (id === null) break
    if (endsByTransaction(group, id)) leases.spread.add(id)
    else expire(turn, group, leases, id)
  }
  expireSpread(turn, group, leases)
}

function nextExpired(leases: LeaseClock, now: Millis): LeaseId | null {
  for (let item = popDue(leases.heap, now); item !== null; item = popDue(leases.heap, now))
    if (isExpired(leases, item.id, now)) return item.id
  return null
}

/** It may have been renewed or revoked since it was queued. */
const isExpired = ({ deadlines }: LeaseClock, id: LeaseId, now: Millis): boolean =>
  (deadlines.get(id) ?? Infinity) <= now

function expireSpread(turn: Turn, group: Group, leases: LeaseClock): void {
  leases.spreadDue = turn.now + SPREAD_EVERY_MS
  for (const id of leases.spread) {
    if (leases.expiries.length >= LIMITS.leaseExpiriesMax) return
    if (partsOfRevocations(turn, REVOKE_RETRY_MS) >= LIMITS.expiryPartsMax) return
    leases.spread.delete(id)
    if (isExpired(leases, id, turn.now)) expire(turn, group, leases, id)
  }
}

function expire(turn: Turn, group: Group, leases: LeaseClock, id: LeaseId): void {
  if (!leases.revoking.has(id)) turn.state.counters.leasesExpired++
  leases.revoking.add(id)
  setDeadline(leases, id, turn.now + REVOKE_RETRY_MS)
  turn.touched.add(group)
  const call = openCall(turn, { kind: 'self' }, revocation(group, id), turn.now + REVOKE_RETRY_MS)
  if (call === null) return
  leases.expiries.push(call)
  revokeLease(turn, group, call, id)
}

/** Nobody's rights are asked: the time of the lease is up. */
function revocation(group: Group, id: LeaseId): ClientRequest {
  const guarded = shardOfGroup(group)?.authFence.enabled === true
  return guarded ? { kind: 'leaseRevoke', id, authority: TRUSTED } : { kind: 'leaseRevoke', id }
}

export function nextLeaseDue(group: Group): Millis {
  const { leases } = group
  if (leases === null || !leases.armed || isUnchecked(group)) return Infinity
  const { expiries, heap, spread, spreadDue } = leases
  const isFull = expiries.length >= LIMITS.leaseExpiriesMax && !expiries.some(({ done }) => done)
  const due = Math.min(nextDueOf(heap), spread.size > 0 ? spreadDue : Infinity)
  return isFull ? Math.max(expiries[0]!.due, due) : due
}

/** Already when a keep-alive arrives: its answer has to wait for the state machine, and expiry does not. */
export function extendLease(group: Group, { arrived }: Call, id: LeaseId): void {
  const { leases } = group
  const lease = shardOfGroup(group)?.leases.get(id)
  if (lease === undefined || leases?.armed !== true || leases.revoking.has(id)) return
  const due = arrived + lease.ttl * 1000
  if (due > (leases.deadlines.get(id) ?? 0)) setDeadline(leases, id, due)
}

/** Leadership was confirmed after the call arrived: the lease lives at least its full time from the arrival on. */
export function renewLease(turn: Turn, group: Group, call: Call, id: LeaseId): void {
  const { leases } = group
  const shard = shardOfGroup(group)
  const lease = shard?.leases.get(id)
  // What is given now could be taken away by a decision that has been made already, in this term or an earlier one.
  if (
    lease !== undefined &&
    (leases?.armed === false || isLeaseEnding(group.machine.revisions.transactions, id))
  ) {
    awaitLeader(turn, group, call)
    return
  }
  const dead = lease === undefined || leases === null || leases.revoking.has(id)
  const ttl = dead ? 0 : lease.ttl
  extendLease(group, call, id)
  answerCall(
    turn,
    call,
    { revision: shard?.revision ?? 0, term: termOf(turn.state, group) },
    encodeReply({ kind: 'leaseRenewed', id, ttl }),
  )
}
