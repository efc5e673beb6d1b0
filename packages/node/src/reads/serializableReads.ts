import { rangesOf, type GroupId, type Index, type Revision } from '@kvorum/model'
import type { Call } from '../calls/calls.js'
import { oracleTerm } from '../state/headers.js'
import { metaOf } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import { revisionOf } from './agedReads.js'
import { readAtOneRevision, readStanding } from './oracleReads.js'
import { askPromise, replicasFor, resolvedAt, revisionNeeded } from './resolution.js'

/**
 * Serializable reads where the oracle gives revisions. They are read from this node's replicas at the least revision that shows all
 * that these have applied, and is not below any that the node has told a client. A shard that is not known to be resolved that far
 * is asked once, for all reads that wait.
 */
interface Read {
  readonly call: Call
  readonly revision: Revision
  /** How far its shards must be resolved. */
  readonly needed: Revision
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
  const needed = revisionNeeded(request.op, revision)
  const read: Read = { call, revision, needed, shards: groups.length, indices: new Map() }
  for (const group of groups) resolve(turn, group, read)
  return true
}

function resolve(turn: Turn, group: Group, read: Read): void {
  const { call, revision, needed, indices } = read
  if (indices === null || call.done) return
  const index = resolvedAt(turn.state, group, needed)
  if (index === null)
    askPromise(turn, group, needed, (later, isPromised) => {
      if (isPromised) resolve(later, group, read)
      else giveUp(later, read)
    })
  else if (indices.set(group.id, index).size === read.shards)
    readStanding(turn, call, { revision, term: oracleTerm(turn.state) }, indices, 0)
}

function giveUp(turn: Turn, read: Read): void {
  if (read.indices !== null) readAtOneRevision(turn, read.call)
  read.indices = null
}
