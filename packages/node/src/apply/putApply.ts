import { pointRange, type Entry, type PlainPut, type Reply } from '@kvorum/model'
import { putAtOnce } from '@kvorum/machine'
import { locksOn, locksOnSequence, type Transactions } from '@kvorum/placement'
import { answerPlainly } from '../calls/calls.js'
import { armLeases } from '../leases/leases.js'
import type { Group, Turn } from '../state/state.js'
import { publishPut, wantsEvents } from '../watch/publish.js'
import { proposalLost } from './lostProposal.js'
import { revisionEntryApplied } from '../revisions/leaderRevisions.js'
import { oracleTerm } from '../state/headers.js'
import { noteApplied } from '../watch/news.js'
import { noteWrite } from '../watch/recentWrites.js'

/**
 * The short way of a put of one key, which is most of what a log holds: `applyBatch` goes the long one, and comes to the same.
 * False: the put is not so simple, or its key is not in memory, and nothing has happened.
 */
export function applyPut(turn: Turn, group: Group, entry: Entry, put: PlainPut): boolean {
  const { machine, raft } = group
  const { shard } = machine
  const { stamp } = put
  const { mode, transactions } = machine.revisions
  if (shard === null || (stamp === null) !== (mode.kind === 'dense')) return false
  if (transactions.frozen === true || meetsLocks(transactions, put)) return false
  const { state } = turn
  const hub = state.hub.shards.get(group.id)
  const isWatched = state.hub.merged.size > 0 || (hub !== undefined && wantsEvents(turn, hub))
  const events = putAtOnce(shard, state.overlay, entry, put, isWatched)
  if (events === null) return false
  machine.applied = entry.index
  machine.appliedTerm = entry.term
  state.counters.entriesApplied++
  if (raft !== null && raft.role === 'leader' && entry.term === raft.term) armLeases(turn, group)
  if (stamp !== null) {
    revisionEntryApplied(turn, group, entry, stamp, null)
    noteWrite(state, group, stamp)
    noteApplied(turn, group, stamp, isWatched ? { revision: stamp, events, positions: ONLY_OPERATION } : null)
  } else if (hub !== undefined) publishPut(turn, hub, shard.revision, events)
  const proposal = group.proposals.get(entry.index)
  if (proposal === undefined) return true
  group.proposals.delete(entry.index)
  if (proposal.term === entry.term)
    answerPlainly(
      turn,
      proposal.call,
      { revision: shard.revision, term: stamp === null ? entry.term : oracleTerm(state) },
      PUT_REPLY,
    )
  else proposalLost(turn, group, proposal.call)
  return true
}

/** Whether a transaction has locked its key, is another sending of it, or may be ending its session. */
function meetsLocks(transactions: Transactions, { data, keyStart, keyEnd, session }: PlainPut): boolean {
  if (transactions.prepared.length === 0) return false
  if (locksOn(transactions, [pointRange(data.subarray(keyStart, keyEnd))]).length > 0) return true
  if (session === null) return false
  return (
    locksOnSequence(transactions, session).length > 0 ||
    transactions.prepared.some(({ leaseLocks }) => leaseLocks.ends)
  )
}

const ONLY_OPERATION: readonly number[] = [0]
const PUT_REPLY: Reply = { kind: 'op', op: { kind: 'put', prev: null } }
