import {
  commandHeader,
  isLendable,
  isOfSession,
  lentBy,
  refuse,
  TRUSTED,
  type ClientRequest,
  type ClientResult,
  type Level,
} from '@kvorum/model'
import { isHome } from '@kvorum/machine'
import { failCall, finishCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { shardOfGroup } from '../state/groupMachine.js'
import type { Group, Turn } from '../state/state.js'
import { ask } from './asking.js'
import { begin } from './coordinate.js'
import { after } from './later.js'

/**
 * A session begins in its home, the shard with the first keys. Another shard borrows it before its first write of the
 * session, once: from then on it carries them out by itself, and keeps their answers.
 *
 *     write --> leader of the shard: does it have the session? --> ask the home --> transaction of both --> write
 */
export const LENDS_FROM_LEVEL: Level = 4

/** Whether the shard, which this node leads, has to borrow a session before it can carry out the request. */
export function lacksSession(group: Group, request: ClientRequest): boolean {
  if (request.kind !== 'write' || !isOfSession(request.command)) return false
  const shard = shardOfGroup(group)
  const id = commandHeader(request.command).session?.session
  if (shard === null || id === undefined || isHome(shard)) return false
  return isLendable(id) && !shard.sessions.byId.has(id)
}

/** The call goes on when the shard has the session; others that want the same wait with it. */
export function borrowSession(turn: Turn, group: Group, call: Call): void {
  const { state } = turn
  const { borrowing } = state.transactions
  const shard = shardOfGroup(group)
  const { request } = call
  const tag = request.kind === 'write' ? commandHeader(request.command).session : null
  const [home] = state.shards.shards
  if (shard === null || tag === null || home === undefined) return
  // The home has decided it, and the shard has still to hear of that.
  if (group.machine.revisions.transactions.prepared.some(({ work }) => lentBy(work) === tag.session)) {
    goOnLater(turn, call)
    return
  }
  const key = `${tag.session} ${group.id}`
  const waiting = borrowing.get(key)
  if (waiting !== undefined) {
    waiting.push(call)
    return
  }
  const calls = [call]
  borrowing.set(key, calls)
  const lend = { kind: 'sessionLend', session: tag.session, range: shard.range } as const
  const asked = shard.authFence.enabled ? { ...lend, authority: TRUSTED } : lend
  ask(turn, home.group, asked, (later, result) => {
    borrowing.delete(key)
    for (const each of calls) goOn(later, each, result)
  })
}

/** The shard is gone: its writes go to the one that has their keys now. */
export function stopBorrowing(turn: Turn, group: Group['id']): void {
  for (const [key, calls] of turn.state.transactions.borrowing)
    if (key.endsWith(` ${group}`)) turn.routing.push(...calls.splice(0))
}

function goOn(turn: Turn, call: Call, result: ClientResult): void {
  if (call.done) return
  if (result.ok) turn.routing.push(call)
  else if (result.error.code === 'sessionNotFound')
    finishCall(turn, call, refuse('sessionNotFound', { outcome: 'unknown' }))
  else goOnLater(turn, call)
}

export const goOnLater = (turn: Turn, call: Call): void =>
  after(turn, RETRY_MS, later => {
    if (!call.done) later.routing.push(call)
  })

const RETRY_MS = 5

/** Only a linearizable read can tell that the session is gone. A newer leader may have opened it. */
export const asksForUnknownSession = (group: Group, request: ClientRequest): boolean =>
  request.kind === 'sessionLend' && shardOfGroup(group)?.sessions.byId.has(request.session) !== true

/** The home's leader knows to which lease the session belongs, and so in which shards it will have to end. */
export function lendSession(
  turn: Turn,
  group: Group,
  call: Call,
  { session, range }: Extract<ClientRequest, { kind: 'sessionLend' }>,
): void {
  const known = shardOfGroup(group)?.sessions.byId.get(session)
  if (known !== undefined && group.revisions !== null)
    begin(turn, call, { kind: 'lend', session, lease: known.lease, home: group.id, range })
  else if (known === undefined) failCall(turn, call, 'sessionNotFound', 'unknown')
  else if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else awaitLeader(turn, group, call)
}
