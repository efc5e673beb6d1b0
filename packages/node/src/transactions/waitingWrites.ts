import type { KeyRange, TransactionAge, TransactionId } from '@kvorum/model'
import { compareAges, isPrepared, locksOn, sameTransaction, type QueuedWrite } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import type { Group } from '../state/state.js'
import type { Reservation } from './reservations.js'

/** How a leader's single-shard writes that have met a lock hold back new prepares; see lockOrder.ts. */
export interface WaitingWrites {
  /** The keys of those that no longer wait for anybody. Prepares wait until they are applied. */
  readonly first: KeyRange[]
  readonly reservations: Reservation[]
}

export const NO_WAITING_WRITES: WaitingWrites = { first: [], reservations: [] }

export function waitingWrites(group: Group): WaitingWrites {
  const waiting: WaitingWrites = { first: [], reservations: [] }
  const { revisions } = group
  if (revisions === null) return waiting
  const onTheirWay = [...revisions.asks.flatMap(({ writes }) => writes), ...revisions.pending]
  for (const { write, ranges } of onTheirWay) if (waitingCall(group, write)) waiting.first.push(...ranges)
  for (const queued of revisions.queued)
    if (waitingCall(group, queued.write)) addQueued(waiting, group, queued)
  // Whatever else uses a lease that is being revoked is about to fail anyway.
  for (const { write } of [...onTheirWay, ...revisions.queued]) {
    const request = waitingCall(group, write)?.request
    if (request?.kind === 'leaseRevoke')
      waiting.reservations.push({ ranges: [], lease: request.id, age: null, work: null })
  }
  return waiting
}

function waitingCall({ stamping }: Group, write: number): Call | null {
  const call = stamping.writes.get(write)
  return call !== undefined && call.metLock && !call.done ? call : null
}

/** A write has no age, so it reserves its keys with that of the oldest transaction that it waits for. */
function addQueued(
  waiting: WaitingWrites,
  { stamping, machine }: Group,
  { ranges, behind = [] }: QueuedWrite,
): void {
  const { transactions } = machine.revisions
  const isUndecided = (id: TransactionId): boolean =>
    !stamping.ending.some(other => sameTransaction(other, id))
  const holders = locksOn(transactions, ranges)
  if (holders.some(({ id }) => isUndecided(id)))
    waiting.reservations.push({
      ranges,
      lease: null,
      age: holders.map(({ age }) => age).reduce(older),
      work: null,
    })
  else if (!behind.some(id => isPrepared(transactions, id) && isUndecided(id))) waiting.first.push(...ranges)
}

const older = (a: TransactionAge, b: TransactionAge): TransactionAge => (compareAges(a, b) <= 0 ? a : b)
