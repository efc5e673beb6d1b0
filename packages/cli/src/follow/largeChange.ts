import { compareBytes, concatBytes, type LeaseId } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { RequestedRange } from '../keyRange.js'
import type { Change } from './history.js'

/**
 * One request can delete any number of keys, but a transaction has few operations. So the request is worked out again from
 * its events and from the destination, which is at the revision before.
 */

type Op = Init<pb.RequestOp>

export const isPut = ({ type }: pb.Event): boolean => type === pb.EventEventType.PUT

export function opOf(event: pb.Event): Op {
  const { key, value, lease } = event.kv!
  return isPut(event) ? { request_put: { key, value, lease } } : { request_delete_range: { key } }
}

/** The lease whose revocation has exactly these events, if there is one. */
export async function revokedLease(destination: Connection, { events }: Change): Promise<LeaseId | null> {
  if (events.some(isPut)) return null
  const { kvs } = await destination.call('etcdserverpb.KV/Range', { key: events[0]!.kv!.key })
  const ID = (kvs[0]?.lease ?? 0n) as LeaseId
  if (ID === 0n) return null
  const { keys } = await destination.call('etcdserverpb.Lease/LeaseTimeToLive', { ID, keys: true })
  if (keys.length !== events.length) return null
  return [...keys].sort(compareBytes).every((key, i) => compareBytes(key, events[i]!.kv!.key) === 0)
    ? ID
    : null
}

/** Operations that have these events, in this order. Deletions of neighbouring keys are joined into ranges. */
export async function joinedOps(destination: Connection, { events }: Change): Promise<Op[]> {
  const written = events.filter(isPut).map(({ kv }) => kv!.key)
  const ops: Op[] = []
  for (let at = 0; at < events.length;) {
    const keys = ascendingDeletions(events, at)
    const count = await neighbours(destination, keys, written)
    ops.push(count > 1 ? { request_delete_range: rangeOver(keys, count) } : opOf(events[at]!))
    at += count
  }
  return ops
}

function ascendingDeletions(events: readonly pb.Event[], from: number): Uint8Array[] {
  const keys: Uint8Array[] = []
  for (let at = from; at < events.length && !isPut(events[at]!); at++) {
    const { key } = events[at]!.kv!
    if (at > from && compareBytes(keys.at(-1)!, key) >= 0) break
    keys.push(key)
  }
  return keys
}

const rangeOver = (keys: readonly Uint8Array[], count: number): RequestedRange => ({
  key: keys[0]!,
  range_end: concatBytes(keys[count - 1]!, Uint8Array.of(0)),
})

/** How many of the first keys have no other key between them, neither an existing nor a written one. At least 1. */
async function neighbours(
  destination: Connection,
  keys: readonly Uint8Array[],
  written: readonly Uint8Array[],
): Promise<number> {
  const areAlone = async (count: number): Promise<boolean> => {
    const range = rangeOver(keys, count)
    if (written.some(key => compareBytes(range.key, key) <= 0 && compareBytes(key, range.range_end) < 0))
      return false
    return (await destination.call('etcdserverpb.KV/Range', { ...range, count_only: true })).count === count
  }
  let [low, high] = [1, keys.length]
  // Usually all of them are, so the search starts there.
  for (let tried = high; low < high; tried = Math.ceil((low + high) / 2)) {
    if (await areAlone(tried)) low = tried
    else high = tried - 1
  }
  return low
}
