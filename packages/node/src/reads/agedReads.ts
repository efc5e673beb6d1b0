import type { Millis, RangeOp, Revision, TxnOp } from '@kvorum/model'
import { servesDenseReads } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import type { Group, Turn } from '../state/state.js'
import { readLocally } from './localReads.js'

/**
 * Reads that may be so old. Every round of linearizable reads proves that what was confirmed to anybody before it began is
 * applied here; until that is too long ago, this replica answers by itself:
 *
 *     round begins ----> confirmed, applied ----------------------> too old: a linearizable read
 *                        |<--------- answered from here --------->|
 *
 * Other rounds begin meanwhile, so that whoever reads all the time never waits for one.
 */
export function answersAged(turn: Turn, group: Group, call: Call): boolean {
  const { request } = call
  const { proven, askedAt } = group.reads
  if (request.kind !== 'read' || request.maxAgeMs === undefined) return false
  const ageMs = turn.now - proven.askedAt
  if (ageMs >= request.maxAgeMs || proven.index > group.machine.applied) return false
  if (!servesDenseReads(group.machine.revisions.mode)) return false
  if (revisionOf(request.op) > (group.machine.shard?.revision ?? 0)) return false
  if (isDueAgain(turn, askedAt, request.maxAgeMs)) {
    group.reads.renews = true
    turn.touched.add(group)
  }
  readLocally(turn, group, call, ageMs)
  return true
}

/** What a range asks for; 0: the newest. */
export const revisionOf = (op: RangeOp | TxnOp): Revision => (op.kind === 'range' ? op.revision : 0)

/** Nobody gains by rounds that follow each other faster... */
const RENEWED_MS_MIN = 25
/** ...and those who take what is very old get what is not, as long as it can be had. */
const RENEWED_MS_MAX = 1_000

/**
 * Time to prove it anew, for those who read next. Rounds overlap where the others are far away: what an answer took to come must
 * leave time to use it.
 */
export const isDueAgain = ({ now }: Turn, askedAt: Millis, maxAgeMs: number): boolean =>
  now - askedAt >= Math.min(Math.max(maxAgeMs / 4, RENEWED_MS_MIN), RENEWED_MS_MAX)
