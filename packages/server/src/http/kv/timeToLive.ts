import { LIMITS, NO_LEASE, ok, refuse, type LeaseId, type Result } from '@kvorum/model'
import type { Calls } from './calls.js'
import { described, optional, whole } from './shape.js'

export const TTL = described(
  optional(whole(1, LIMITS.leaseTtlMax), null),
  'Seconds until the written keys expire. Writing a key again without `ttl` removes its expiry.',
)

const ENDED_FIRST =
  'The time to live ended before the write could be applied. Send it again; in a session, with a new sequence number.'

/** Writes with a lease of its own where there is a time to live. Where nothing was attached to it, it ends at once. */
export async function withTtl<Value>(
  calls: Calls,
  ttl: number | null,
  write: (lease: LeaseId) => Promise<Result<Value>>,
  hasWritten: (value: Value) => boolean,
): Promise<Result<Value>> {
  if (ttl === null) return write(NO_LEASE)
  const granted = await grant(calls, ttl)
  // Whatever became of the lease, the write was never sent.
  if (!granted.ok) return { ok: false, error: { ...granted.error, outcome: 'notApplied' } }
  const written = await write(granted.value)
  // The client knows nothing of the lease, and would take "not found" to be about its key.
  if (!written.ok && written.error.code === 'leaseNotFound')
    return refuse('timeout', { outcome: written.error.outcome, detail: ENDED_FIRST })
  const isUnused = written.ok ? !hasWritten(written.value) : written.error.outcome === 'notApplied'
  if (isUnused) await calls.ask('etcdserverpb.Lease/LeaseRevoke', { ID: granted.value })
  return written
}

async function grant(calls: Calls, ttl: number): Promise<Result<LeaseId>> {
  const answer = await calls.ask('etcdserverpb.Lease/LeaseGrant', { TTL: ttl })
  if (!answer.ok) return answer
  const { reply } = answer.value
  return reply.kind === 'leaseGranted' ? ok(reply.id) : refuse('internal', { outcome: 'unknown' })
}
