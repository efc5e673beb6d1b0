import { ok, refuse, type KeyRange, type KeyValue, type Result } from '@kvorum/model'
import type { Calls } from './calls.js'

const EMPTY = Buffer.alloc(0)
/** The first of all keys as the start of a range, and no end of it: so the API writes them. */
const OPEN = Buffer.of(0)

/** A range as requests have it. */
export const rangeFields = ({ start, end }: KeyRange): { key: Uint8Array; range_end: Uint8Array } => ({
  key: start.length === 0 ? OPEN : start,
  range_end: end ?? OPEN,
})

/** What was there, and the revision at which it was read. */
export interface Found {
  readonly kv: KeyValue | null
  readonly revision: number
}

/** `at`: a revision of the past; 0: now. `maxAgeMs`: what is no older will do. */
export async function readKey(calls: Calls, key: Uint8Array, at = 0, maxAgeMs = 0): Promise<Result<Found>> {
  const message = { key, range_end: EMPTY, revision: at, max_age_ms: maxAgeMs }
  const answer = await calls.ask('etcdserverpb.KV/Range', message)
  if (!answer.ok) return answer
  const { reply, header } = answer.value
  if (reply.kind !== 'op' || reply.op.kind !== 'range') return refuse('internal')
  return ok({ kv: reply.op.kvs[0] ?? null, revision: at || header.revision })
}
