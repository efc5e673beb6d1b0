import { isEmptyRange, isPoint, LIMITS, toKeyString } from '@kvorum/model'
import type { RangeOp, RangeReply, Result, Revision } from '@kvorum/model'
import { readTogether, type Machine, type ReadReply } from '@kvorum/machine'
import type { Call } from '../calls/calls.js'
import type { Turn } from '../state/state.js'
import { takeKeysView } from '../store/readView.js'
import { runStoreRead } from './storeReads.js'

/**
 * Everybody who joins a lock or an election asks who is ahead of them, and each of these reads has to look at the whole line. Those
 * that begin in the same turn, on the same state of a shard, share one walk over the keys.
 */
export type SharedWalk = SharingRead[]

export interface SharingRead {
  readonly call: Call
  readonly op: RangeOp
  readonly done: (turn: Turn, result: Result<ReadReply<RangeReply>>) => void
  readonly failed: (turn: Turn) => void
}

/** A shared walk goes on however large it is, so its reads must keep little: one pair, or a few keys. */
export const canShareWalk = ({ target, limit, keysOnly, countOnly, range }: RangeOp): boolean =>
  (target === 'create' || target === 'mod') &&
  limit > 0 &&
  limit <= (keysOnly ? LIMITS.pageRowsMax : 1) &&
  !countOnly &&
  !isPoint(range) &&
  !isEmptyRange(range)

export function shareWalk(turn: Turn, shard: Machine, at: Revision | undefined, read: SharingRead): void {
  const { walks } = turn.state.storeReads
  const name = nameOf(shard, at, read.op)
  const open = walks.get(name)
  if (open !== undefined && hasRoom(open)) {
    open.push(read)
    return
  }
  const reads = [read]
  walks.set(name, reads)
  const close = (): boolean => walks.get(name) === reads && walks.delete(name)
  const { reader, view } = takeKeysView(turn, shard, at)
  runStoreRead(turn, read.call, {
    group: shard.group,
    view,
    step: readTogether(reader, () => reads.map(({ op }) => op)),
    servesOthers: () => reads.some(other => other !== read && !other.call.done),
    done: (later, results) => {
      close()
      for (const [index, { call, done }] of reads.entries()) if (!call.done) done(later, results[index]!)
    },
    failed: later => {
      close()
      for (const { failed } of reads) failed(later)
    },
  })
}

const hasRoom = (walk: SharedWalk): boolean =>
  walk.length < LIMITS.sharedWalkReadsMax &&
  walk.reduce((sum, { op }) => sum + op.limit, 0) < LIMITS.sharedWalkPairsMax

function nameOf(
  shard: Machine,
  at: Revision | undefined,
  { revision, range: { start, end } }: RangeOp,
): string {
  const keys = [toKeyString(start), end === null ? null : toKeyString(end)]
  return JSON.stringify([shard.group, shard.applied, shard.revision, at, revision, keys])
}
