import {
  addRange,
  ALL_KEYS,
  decodeReply,
  leasesOf,
  rangeCovers,
  refuse,
  type KeyRange,
  type KvError,
  type LeaseId,
} from '@kvorum/model'
import { CorruptRecordError, leaseKey, readLease } from '@kvorum/machine'
import { descriptorOf, routeRanges, type ShardDescriptor, type ShardMap } from '@kvorum/placement'
import { shardOfGroup } from '../state/groupMachine.js'
import type { NodeState, Turn } from '../state/state.js'
import { ask } from './asking.js'
import type { ClientTransaction, Running } from './state.js'

/**
 * To attach a key to a lease, a user needs write permission for all its other keys. Each shard checks its own when it prepares, so
 * every shard that may have a forbidden one must take part. The coordinator guesses which these are, and checks its guess against
 * the lease's record once the home has prepared.
 */
export function leasesToCheck({ call, task }: ClientTransaction): LeaseId[] {
  const isRestricted = (call.request.authority?.writable ?? null) !== null
  return isRestricted && task.kind === 'op' ? [...leasesOf(task.op)] : []
}

/** The guess: from this node's replica of the home, if it has one, and from earlier tries. */
export function checkingShards(state: NodeState, work: ClientTransaction): ShardDescriptor[] {
  const group = state.groups.get(state.shards.shards[0]!.group)
  const home = group === undefined ? null : shardOfGroup(group)
  const known = leasesToCheck(work).flatMap(id => home?.leases.get(id)?.elsewhere ?? [])
  return shardsBeyondRights(state.shards, work, [...known, ...work.leaseRanges])
}

/** Fails with `staleRoute` if a shard was left out, or was split off from a participant. The next try includes it. */
export function confirmCheckingShards(
  turn: Turn,
  running: Running,
  done: (turn: Turn, error: KvError | null) => void,
): void {
  const { work, parts, map, coordinator } = running
  let unconfirmed = parts.size
  for (const { group, index } of parts.values()) {
    const leases = group === coordinator.primary ? leasesToCheck(work) : []
    const need = { gets: leases.map(id => leaseKey(group, id)), scans: [] }
    // A shard refuses this unless it still has the whole range.
    const { range } = descriptorOf(map, group)!
    ask(turn, group, { kind: 'rows', group, range, index, need }, (later, result) => {
      // `unhealthy`: the replica was replaced during the read.
      if (!result.ok) return done(later, result.error.code === 'unhealthy' ? TRY_AGAIN : result.error)
      const reply = decodeReply(result.value.body)
      if (reply.kind !== 'rows') return done(later, refuse('internal').error)
      const listed = reply.values.flatMap((row, at) =>
        rangesIn(later.state, leases[at]!, need.gets[at]!, row),
      )
      work.leaseRanges = listed.reduce<readonly KeyRange[]>(addRange, work.leaseRanges)
      if (shardsBeyondRights(map, work, listed).some(shard => !parts.has(shard.group))) done(later, TRY_AGAIN)
      else if (--unconfirmed === 0) done(later, null)
    })
  }
}

const TRY_AGAIN = refuse('staleRoute').error

function shardsBeyondRights(
  map: ShardMap,
  { call }: ClientTransaction,
  ranges: readonly KeyRange[],
): ShardDescriptor[] {
  const writable = call.request.authority?.writable ?? [ALL_KEYS]
  return routeRanges(map, ranges)
    .filter(part => part.ranges.some(range => !writable.some(allowed => rangeCovers(allowed, range))))
    .map(({ shard }) => shard)
}

/** If the row is damaged, the lease may have keys in any other shard. */
function rangesIn(
  { options, shards }: NodeState,
  id: LeaseId,
  key: Uint8Array,
  row: Uint8Array | null,
): readonly KeyRange[] {
  try {
    return row === null ? [] : (readLease(options, id, key, row).elsewhere ?? [])
  } catch (error) {
    if (!(error instanceof CorruptRecordError)) throw error
    return shards.shards.slice(1).map(({ range }) => range)
  }
}
