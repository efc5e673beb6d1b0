import { ALL_KEYS, LIMITS, type ClientResult, type ErrorCode, type GroupId } from '@kvorum/model'
import { failCall } from '../calls/calls.js'
import type { Turn } from '../state/state.js'
import { ask } from './asking.js'
import { after } from './later.js'
import type { Share } from './shares.js'
import type { ClientTransaction } from './state.js'

/**
 * A transaction that needs a shard that is down would lock keys in healthy shards until it gives up. So once a shard has left a
 * step unanswered, transactions that need it wait at the coordinator, without locks, until it answers a probe.
 */
export function waitsForShard(turn: Turn, work: ClientTransaction, shares: readonly Share[]): boolean {
  const { silent } = turn.state.transactions
  // Expiries are throttled by how many are running. Waiting here, they would crowd out those of other shards.
  if (silent.size === 0 || work.task.kind === 'revoke') return false
  const share = shares.find(({ group }) => silent.has(group))
  if (share === undefined) return false
  const waiting = [...silent.values()].reduce((sum, { length }) => sum + length, 0)
  if (waiting < LIMITS.transactionsWaitingMax) silent.get(share.group)!.push(work)
  else failCall(turn, work.call, 'tooManyRequests')
  return true
}

const SILENCE: ReadonlySet<ErrorCode> = new Set([
  'noLeader',
  'timeout',
  'timeoutLeaderFailure',
  'timeoutConnectionLost',
])

export const isSilence = (result: ClientResult): boolean => !result.ok && SILENCE.has(result.error.code)

type Resume = (turn: Turn, work: ClientTransaction) => void

export function noteSilence(turn: Turn, group: GroupId, resume: Resume): void {
  const { silent } = turn.state.transactions
  if (silent.has(group)) return
  silent.set(group, [])
  probe(turn, group, resume)
}

const PROBE_PAUSE_MS = 50

/** Revision 0 is always resolved, so this only asks for a leader with a majority. */
function probe(turn: Turn, group: GroupId, resume: Resume): void {
  ask(turn, group, { kind: 'resolve', group, revision: 0, ranges: [ALL_KEYS] }, (later, result) => {
    const { silent } = later.state.transactions
    const waiting = silent.get(group)!.filter(({ call }) => !call.done)
    if (isSilence(result)) {
      silent.set(group, waiting)
      after(later, PROBE_PAUSE_MS, now => probe(now, group, resume))
    } else {
      silent.delete(group)
      for (const work of waiting) resume(later, work)
    }
  })
}
