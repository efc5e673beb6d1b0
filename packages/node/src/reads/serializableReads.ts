import {
  decodeReply,
  rangeCovers,
  rangesOf,
  type ClientResult,
  type GroupId,
  type Index,
  type KeyRange,
  type Revision,
} from '@kvorum/model'
import { resolvedByLog, routeRanges } from '@kvorum/placement'
import { openCall, type Call } from '../calls/calls.js'
import { exactly } from '../calls/routing.js'
import { hasState } from '../state/groupMachine.js'
import { oracleTerm } from '../state/headers.js'
import { metaOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { revisionOf } from './agedReads.js'
import { readAtOneRevision, readStanding } from './oracleReads.js'

/**
 * Serializable reads where the oracle gives revisions. They are read from this node's replicas at the least revision that shows all
 * that these have applied, and is not below any that the node has told a client. A shard that is not known to be resolved that far
 * is asked once, for all reads that wait.
 */
export interface Resolution {
  /** The last promise of the shard's leader. */
  promised: { readonly revision: Revision; readonly index: Index; readonly range: KeyRange } | null
  /** For the answer to the question that is under way; null: none is. */
  waiting: Read[] | null
}

interface Read {
  readonly call: Call
  readonly revision: Revision
  readonly shards: number
  /** Of the shards that are resolved. Null: it is read as a linearizable one instead. */
  indices: Map<GroupId, Index> | null
}

/** False: it has to be read like any other. */
export function answersSerializably(turn: Turn, call: Call): boolean {
  const { state } = turn
  const { request } = call
  // After a start, nobody knows what this node told clients before.
  if (request.kind !== 'read' || !request.serializable || state.seen.told === 0) return false
  const groups = replicasFor(state, rangesOf(request.op))
  let revision = Math.max(state.seen.told, metaOf(state)?.compacted ?? 0)
  for (const { machine } of groups)
    revision = Math.max(revision, machine.shard!.revision, machine.shard!.compactRevision)
  if (groups.length === 0 || revisionOf(request.op) > revision) return false
  const read: Read = { call, revision, shards: groups.length, indices: new Map() }
  for (const group of groups) resolve(turn, group, read)
  return true
}

/** None, unless all keys are here. */
function replicasFor({ shards, groups }: NodeState, ranges: readonly KeyRange[]): Group[] {
  const found: Group[] = []
  for (const { shard } of routeRanges(shards, ranges)) {
    const group = groups.get(shard.group)
    if (group === undefined || !hasState(group) || group.machine.shard!.epoch !== shard.epoch) return []
    found.push(group)
  }
  return found
}

function resolve(turn: Turn, group: Group, read: Read): void {
  const { call, revision, indices } = read
  if (indices === null || call.done) return
  const index = resolvedAt(group, revision)
  if (index === null) askLeader(turn, group, read)
  else if (indices.set(group.id, index).size === read.shards)
    readStanding(turn, call, { revision, term: oracleTerm(turn.state) }, indices, 0)
}

/** The index at which everything up to the revision is applied; null: not known. */
function resolvedAt({ machine, reads }: Group, revision: Revision): Index | null {
  const shard = machine.shard!
  if (resolvedByLog(machine.revisions.transactions, shard.revision) >= revision) return machine.applied
  const { promised } = reads.resolution
  return promised !== null && promised.revision >= revision && rangeCovers(promised.range, shard.range)
    ? promised.index
    : null
}

function askLeader(turn: Turn, group: Group, read: Read): void {
  const { resolution } = group.reads
  if (resolution.waiting !== null) {
    resolution.waiting.push(read)
    return
  }
  const waiting = (resolution.waiting = [read])
  const { range } = group.machine.shard!
  const revision = Math.max(read.revision, turn.state.seen.revision)
  const done = (later: Turn, result: ClientResult): void => {
    resolution.waiting = null
    const reply = result.ok ? decodeReply(result.value.body) : null
    const isPromised = reply?.kind === 'resolved' && hasState(group)
    if (isPromised) resolution.promised = { revision, index: reply.index, range }
    for (const each of waiting) {
      if (isPromised) resolve(later, group, each)
      else giveUp(later, each)
    }
  }
  const request = { kind: 'resolve', group: group.id, revision, ranges: exactly(range) } as const
  const call = openCall(
    turn,
    { kind: 'own', done },
    request,
    turn.now + turn.state.options.electionTimeoutMs * 2,
  )
  if (call !== null) turn.routing.push(call)
}

function giveUp(turn: Turn, read: Read): void {
  if (read.indices !== null) readAtOneRevision(turn, read.call)
  read.indices = null
}
