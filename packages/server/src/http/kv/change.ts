import { ok, refuse, type OpReply, type Result } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import type { Calls } from './calls.js'
import { comparesOf, holds, type Condition } from './conditions.js'
import { readKey, type Found } from './reads.js'

export interface Changed {
  readonly kind: 'changed'
  readonly reply: OpReply
  /** Whether the key was there before; null: its user may write it and not read it. */
  readonly existed: boolean | null
  readonly revision: number
}

/** The condition does not hold. */
export interface Unchanged {
  readonly kind: 'unmet'
  readonly found: Found
}

type Op = Init<pb.RequestOp>

/** One operation on a key if it is as the condition says, at one revision. */
export async function changeKey(
  calls: Calls,
  key: Uint8Array,
  condition: Condition,
  op: Op,
): Promise<Result<Changed | Unchanged>> {
  const narrow = await narrowed(calls, key, condition)
  if (!narrow.ok) return narrow
  const look: Op = { request_range: { key, keys_only: true } }
  const compare = comparesOf(narrow.value, key)
  const answer = await transact(calls, { compare, success: [look, op], failure: [look] })
  if (!answer.ok && answer.error.code === 'permissionDenied' && condition.kind === 'none') {
    const blind = await transact(calls, { success: [op] })
    return blind.ok ? ok(changed(blind.value, null)) : blind
  }
  if (!answer.ok) return answer
  const { responses, succeeded, revision } = answer.value
  const [before] = responses
  const kv = before?.kind === 'range' ? (before.kvs[0] ?? null) : null
  return ok(succeeded ? changed(answer.value, kv !== null) : { kind: 'unmet', found: { kv, revision } })
}

const changed = ({ responses, revision }: Transacted, existed: boolean | null): Changed => ({
  kind: 'changed',
  reply: responses.at(-1)!,
  existed,
  revision,
})

/** No key was last changed at revision 0. */
const NEVER: Condition = { kind: 'oneOf', revisions: [0] }

/**
 * Of several revisions that the key may be at, a transaction is asked for the one it is at. If it is at none, the
 * transaction is still sent: it may be a session's retry of the write that changed the key.
 */
async function narrowed(calls: Calls, key: Uint8Array, condition: Condition): Promise<Result<Condition>> {
  if (condition.kind !== 'oneOf' || condition.revisions.length === 1) return ok(condition)
  const found = await readKey(calls, key)
  if (!found.ok) return found
  const revision = found.value.kv?.mod ?? null
  return ok(
    revision !== null && holds(condition, revision) ? { kind: 'oneOf', revisions: [revision] } : NEVER,
  )
}

export interface Transacted {
  readonly succeeded: boolean
  readonly responses: readonly OpReply[]
  readonly revision: number
}

export async function transact(calls: Calls, message: Init<pb.TxnRequest>): Promise<Result<Transacted>> {
  const answer = await calls.ask('etcdserverpb.KV/Txn', message)
  if (!answer.ok) return answer
  const { reply, header } = answer.value
  if (reply.kind !== 'op' || reply.op.kind !== 'txn') return refuse('internal', { outcome: 'unknown' })
  const { succeeded, responses } = reply.op
  return ok({ succeeded, responses, revision: header.revision })
}
