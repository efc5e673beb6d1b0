import { ok, refuse, sessionId, type ClientRequest, type Result, type SessionTag } from '@kvorum/model'
import type { CallMeta } from './handler.js'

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
function parseTag(text: string): SessionTag | null {
  const parts = TAG.exec(text)
  if (parts === null) return null
  const id = idOf(parts[1]!)
  if (id > ID_MAX) return null
  return { session: sessionId(id), sequence: Number(parts[2]), acknowledgedBelow: Number(parts[3]) }
}

export function readSessionTag(sent: CallMeta['session']): Result<SessionTag | null> {
  if (sent === '') return ok(null)
  const tag = typeof sent === 'string' ? parseTag(sent) : sent
  return tag !== null && isValid(tag) ? ok(tag) : malformed()
}

const isValid = ({ sequence, acknowledgedBelow }: SessionTag): boolean =>
  Number.isSafeInteger(sequence) && sequence >= 1 && acknowledgedBelow <= sequence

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
