import {
  META_GROUP,
  ok,
  type ClientRequest,
  type ClientResult,
  type Millis,
  type ReplyHeader,
  type Revision,
  type Term,
} from '@kvorum/model'
import { inOracleMode } from './membership.js'
import type { Group, NodeState } from './state.js'

/** The highest revision and terms that this node has heard of: what it answers does not go back below them. */
export interface Seen {
  /** Handed out, for whichever shard. */
  revision: Revision
  /** In the header of an answer to a client. */
  told: Revision
  /** Seen or sent in a header. */
  term: Term
  /** The meta group's, as the oracle's answers carried it; 0: none has. */
  oracleTerm: Term
}

export const createSeen = (): Seen => ({ revision: 0, told: 0, term: 0, oracleTerm: 0 })

export function noteSeen({ seen }: NodeState, revision: Revision): void {
  seen.revision = Math.max(seen.revision, revision)
}

export function noteTold(state: NodeState, revision: Revision): void {
  noteSeen(state, revision)
  state.seen.told = Math.max(state.seen.told, revision)
}

/** What clients were told, if a single shard assigns the revisions; otherwise 0. The replica here may not have applied it yet. */
export const toldOfOnlyShard = (state: NodeState): Revision =>
  state.shards.shards.length === 1 && !inOracleMode(state) ? state.seen.told : 0

const OF_LEASES: ReadonlySet<ClientRequest['kind']> = new Set([
  'leaseGrant',
  'leaseKeepAlive',
  'leaseTimeToLive',
  'leaseList',
])

/** Leases live in the first shard, whose last revision may be far behind what this node has told clients of the others. */
export function withLatestHeader(
  state: NodeState,
  { kind }: ClientRequest,
  result: ClientResult,
): ClientResult {
  const { told } = state.seen
  if (!result.ok || result.value.header.revision >= told) return result
  if (!OF_LEASES.has(kind) || !inOracleMode(state)) return result
  return ok({ header: { revision: told, term: result.value.header.term }, body: result.value.body })
}

/** A node never sends a lower term than it has sent or received. */
export function keepTerm({ seen }: NodeState, header: ReplyHeader): ReplyHeader {
  if (header.term >= seen.term) seen.term = header.term
  return header.term === seen.term ? header : { ...header, term: seen.term }
}

/** The meta group's term as a confirmation of its leader carried it. */
export const oracleTerm = (state: NodeState): Term =>
  Math.max(state.seen.oracleTerm, state.groups.get(META_GROUP)?.machine.appliedTerm ?? 0)

export function noteOracleTerm(state: NodeState, term: Term): void {
  state.seen.oracleTerm = Math.max(state.seen.oracleTerm, term)
}

/** The term that the header of an answer of this group carries. */
export const termOf = (state: NodeState, group: Group): Term =>
  group.machine.revisions.mode.kind === 'oracle' ? oracleTerm(state) : (group.raft?.term ?? 0)

/** The term that headers carry: the first data shard's while there is only one, so that all nodes tell the same. */
export function headerTerm(state: NodeState): Term {
  if (inOracleMode(state)) return oracleTerm(state)
  const first = state.shards.shards[0]
  return first === undefined ? 0 : (state.groups.get(first.group)?.raft?.term ?? 0)
}

/** In whole milliseconds, and never less than it was. */
export const agedHeader = (revision: Revision, term: Term, ageMs: Millis): ReplyHeader =>
  ageMs === 0 ? { revision, term } : { revision, term, ageMs: Math.ceil(ageMs) }
