import { ok, refuse, sessionId, type ClientRequest, type Result, type SessionTag } from '@kvorum/model'

const TAG = /^(\d{1,20}):(\d{1,16}):(\d{1,16})$/
const ID_MAX = 2n ** 64n - 1n

const malformed = (): Result<never> =>
  refuse('malformed', { detail: 'kvorum-session must be ID:SEQUENCE:ACKNOWLEDGED_BELOW' })

/** The writes of a client come in batches, and a bigint is slow to parse. */
let last = { text: '0', id: 0n }

function idOf(text: string): bigint {
  if (text !== last.text) last = { text, id: BigInt(text) }
  return last.id
}

/** `ID:SEQUENCE:ACKNOWLEDGED_BELOW`, as the metadata `kvorum-session` carries it (proto/kvorum/v1/session.proto). */
export function readSessionTag(text: string): Result<SessionTag | null> {
  if (text === '') return ok(null)
  const parts = TAG.exec(text)
  if (parts === null) return malformed()
  const id = idOf(parts[1]!)
  const sequence = Number(parts[2])
  const acknowledgedBelow = Number(parts[3])
  const right =
    id <= ID_MAX && Number.isSafeInteger(sequence) && sequence >= 1 && acknowledgedBelow <= sequence
  return right ? ok({ session: sessionId(id), sequence, acknowledgedBelow }) : malformed()
}

/**
 * Only writes of keys carry a tag. Reads may be sent again anyway; what else changes something cannot be part of a session,
 * and must not look as if it were.
 */
export function checkSession(request: ClientRequest, session: SessionTag | null): Result<ClientRequest> {
  if (session === null) return ok(request)
  switch (request.kind) {
    case 'compact':
    case 'leaseGrant':
    case 'leaseRevoke':
    case 'sessionOpen':
    case 'meta':
      return refuse('malformed', { detail: 'only Put, DeleteRange and Txn can use a session' })
    default:
      return ok(request)
  }
}
