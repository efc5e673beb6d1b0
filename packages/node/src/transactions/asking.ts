import {
  decodeReply,
  decodeShardCommand,
  encodeReply,
  ok,
  type ClientRequest,
  type ClientResult,
  type GroupId,
  type Millis,
  type Reply,
} from '@kvorum/model'
import { openCall } from '../calls/calls.js'
import type { Turn } from '../state/state.js'
import { exactly } from '../calls/routing.js'
import { isAbsorbed } from '../state/membership.js'

/** Questions and commands of a transaction to shards, wherever they are led. */
type Done = (turn: Turn, result: ClientResult) => void

/** A command for the log of a shard. */
export function askShard(turn: Turn, group: GroupId, command: Uint8Array, done: Done): void {
  ask(turn, group, { kind: 'transaction', group, command }, (later, result) => {
    if (!result.ok && isAbsorbed(later.state, group)) answerForAbsorbed(later, command, done)
    else done(later, result)
  })
}

const ALL_OVER: ClientResult = ok({
  header: { revision: 0, term: 0 },
  body: encodeReply({ kind: 'ended', outcome: null, heirs: [] }),
})

/**
 * A shard is frozen without locks and without the record of a commit, so all its transactions are over. But it can no longer name
 * its heirs: the end of a commit counts only when no shard has locks from before its revision.
 */
function answerForAbsorbed(turn: Turn, bytes: Uint8Array, done: Done): void {
  const command = decodeShardCommand(bytes)
  if (command.kind !== 'end' || command.outcome.kind === 'abort') return done(turn, ALL_OVER)
  const { revision } = command.outcome
  const { shards } = turn.state.shards
  let left = shards.length
  let refused: ClientResult | null = null
  for (const { group, range } of shards)
    ask(turn, group, { kind: 'resolve', group, revision, ranges: exactly(range) }, (later, result) => {
      if (!result.ok) refused = result
      if (--left === 0) done(later, refused ?? ALL_OVER)
    })
}

export function ask(turn: Turn, id: GroupId, request: ClientRequest, done: Done): void {
  const call = openCall(turn, { kind: 'own', done }, request, dueOfStep(turn))
  if (call === null) return
  call.group = id
  turn.routing.push(call)
}

/** Until when one step of a transaction is waited for. */
export const dueOfStep = ({ now, state }: Turn): Millis => now + state.options.electionTimeoutMs * 2 + STEP_MS

/** Beside two elections. */
const STEP_MS = 1_000

/** What the record says, or that there is none; null: no answer. */
export function endedIn(result: ClientResult): Extract<Reply, { kind: 'ended' }> | null {
  const reply = result.ok ? decodeReply(result.value.body) : null
  return reply?.kind === 'ended' ? reply : null
}
