import {
  decodeReply,
  rangeCovers,
  type ClientResult,
  type Index,
  type KeyRange,
  type RangeOp,
  type Revision,
  type TxnOp,
} from '@kvorum/model'
import { resolvedByLog, resolvedByNode, routeRanges } from '@kvorum/placement'
import { openCall } from '../calls/calls.js'
import { exactly } from '../calls/routing.js'
import { hasState } from '../state/groupMachine.js'
import type { Group, NodeState, Turn } from '../state/state.js'

/** How far a replica knows that its whole shard is resolved. A promise holds for ever, so one serves many reads. */
export interface Resolution {
  /** The last promise of the shard's leader. */
  promised: { readonly revision: Revision; readonly index: Index; readonly range: KeyRange } | null
  /** For the answer to the question that is under way; null: none is. */
  waiting: Waiter[] | null
}

/** The promise may be for a lower revision than it needs. */
type Waiter = (turn: Turn, isPromised: boolean) => void

/** None, unless all keys are here. */
export function replicasFor({ shards, groups }: NodeState, ranges: readonly KeyRange[]): Group[] {
  const found: Group[] = []
  for (const { shard } of routeRanges(shards, ranges)) {
    const group = groups.get(shard.group)
    if (group === undefined || !hasState(group) || group.machine.shard!.epoch !== shard.epoch) return []
    found.push(group)
  }
  return found
}

/** How far shards must be resolved for a read whose header says `revision`. Later writes cannot change a range of the past. */
export const revisionNeeded = (op: RangeOp | TxnOp, revision: Revision): Revision =>
  op.kind === 'range' && op.revision > 0 ? Math.min(op.revision, revision) : revision

/** The index at which everything up to the revision is applied; null: not known. */
export function resolvedAt(
  { accounted }: NodeState,
  { machine, reads }: Group,
  revision: Revision,
): Index | null {
  const shard = machine.shard!
  const byLog = resolvedByLog(machine.revisions.transactions, shard.revision)
  if (byLog >= revision || resolvedByNode(accounted, byLog) >= revision) return machine.applied
  const { promised } = reads.resolution
  if (promised === null || !rangeCovers(promised.range, shard.range)) return null
  if (promised.revision >= revision) return promised.index
  return resolvedByNode(accounted, promised.revision) >= revision
    ? Math.max(promised.index, machine.applied)
    : null
}

/** Asks for a promise for the whole shard, unless a question is under way. */
export function askPromise(turn: Turn, group: Group, least: Revision, waiter: Waiter | null): void {
  const { resolution } = group.reads
  const isAsked = resolution.waiting !== null
  const waiting = (resolution.waiting ??= [])
  if (waiter !== null) waiting.push(waiter)
  if (isAsked) return
  const { range } = group.machine.shard!
  const revision = Math.max(least, turn.state.seen.revision)
  const done = (later: Turn, result: ClientResult): void => {
    resolution.waiting = null
    const reply = result.ok ? decodeReply(result.value.body) : null
    const isPromised = reply?.kind === 'resolved' && hasState(group)
    if (isPromised) resolution.promised = { revision, index: reply.index, range }
    for (const each of waiting) each(later, isPromised)
  }
  const request = { kind: 'resolve', group: group.id, revision, ranges: exactly(range) } as const
  const due = turn.now + turn.state.options.electionTimeoutMs * 2
  const call = openCall(turn, { kind: 'own', done }, request, due)
  if (call !== null) turn.routing.push(call)
}
