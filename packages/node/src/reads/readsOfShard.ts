import { decodeReply, type ClientResult, type KeyRange } from '@kvorum/model'
import { openCall, type Call } from '../calls/calls.js'
import type { Group, Turn } from '../state/state.js'
import { readStanding, resolveAndRead } from './oracleReads.js'
import type { StandsAt } from './standing.js'

/** A read of one key. */
export interface KeyRead {
  readonly call: Call
  readonly key: KeyRange
}

/** Of one question. The leader compares them with every write that is under way. */
const KEYS_MAX = 64
const KEY_BYTES_MAX = 1024

/** A long key would make the question too large. And where keys are locked, a read of one of them would hold up the others. */
export const mayShare = ({ machine }: Group, key: KeyRange): boolean =>
  key.start.length <= KEY_BYTES_MAX && machine.revisions.transactions.prepared.length === 0

/** Reads of one shard at the same revision ask its leader together for a promise about their keys. */
export function readTogether(turn: Turn, group: Group, reads: readonly KeyRead[], at: StandsAt): void {
  for (let from = 0; from < reads.length; from += KEYS_MAX) {
    const some = reads.slice(from, from + KEYS_MAX)
    if (some.length === 1) resolveAndRead(turn, some[0]!.call, at)
    else ask(turn, group, some, at)
  }
}

/** If there is no promise in time, each read asks by itself: a lock may have come that this replica did not know of. */
function ask(turn: Turn, { id: group }: Group, reads: readonly KeyRead[], at: StandsAt): void {
  const done = (later: Turn, result: ClientResult): void => {
    const reply = result.ok ? decodeReply(result.value.body) : null
    const indices = reply?.kind === 'resolved' ? new Map([[group, reply.index]]) : null
    for (const { call } of reads) {
      if (call.done) continue
      if (indices === null) resolveAndRead(later, call, at)
      else readStanding(later, call, at, indices, 0)
    }
  }
  const request = {
    kind: 'resolve',
    group,
    revision: at.revision,
    ranges: reads.map(({ key }) => key),
  } as const
  const call = openCall(turn, { kind: 'own', done }, request, turn.now + turn.state.options.electionTimeoutMs)
  if (call !== null) turn.routing.push(call)
}
