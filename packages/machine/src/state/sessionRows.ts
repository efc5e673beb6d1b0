import {
  ByteReader,
  ByteWriter,
  copyInto,
  type KeptReply,
  leaseId,
  readKeptReply,
  type StoreRow,
  writeKeptReply,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { writeVarint } from '../rows/record.js'
import {
  parseSessionKey,
  parseSessionReplyKey,
  SESSION_REPLY_KEY_BYTES,
  sessionKey,
  sessionReplyKey,
  writeSessionReplyKey,
} from '../rows/rowKeys.js'
import { openRow, SEAL_BYTES, sealedRow, sealInBlock } from '../rows/seal.js'
import type { Machine } from './machine.js'
import { addSession, keepReply, type Session } from './sessions.js'

/** Sessions as rows: one for each, and one for each answer that is kept. */

interface SealedWrite {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly crc: number
}

export function sessionRow(machine: Machine, session: Session): SealedWrite {
  const key = sessionKey(machine.group, session.id)
  const body = new ByteWriter(24).u64(session.lease).varint(session.acknowledgedBelow).finish()
  return { key, ...sealedRow(machine.checksum, key, body) }
}

export function replyRow(
  machine: Machine,
  session: Session,
  sequence: number,
  reply: KeptReply,
): SealedWrite {
  const key = sessionReplyKey(machine.group, session.id, sequence)
  const body = writeKeptReply(new ByteWriter(), reply).finish()
  return { key, ...sealedRow(machine.checksum, key, body) }
}

/** The answers to most writes have a few bytes. */
const SHORT_REPLY_BYTES = 64
/** A key, a seal, two varints with a flag between them, and a short answer. */
const SCRATCH = Buffer.alloc(SESSION_REPLY_KEY_BYTES + SEAL_BYTES + 17 + SHORT_REPLY_BYTES)

/** The CRC of `replyRow`. The digest needs it for every write of a session, but few of these rows are ever written. */
export function replyCrc(machine: Machine, session: Session, sequence: number, reply: KeptReply): number {
  const { revision, result } = reply
  if (!result.ok || result.value.length > SHORT_REPLY_BYTES)
    return replyRow(machine, session, sequence, reply).crc
  const { value } = result
  writeSessionReplyKey(SCRATCH, machine.group, session.id, sequence)
  const flagAt = writeVarint(SCRATCH, SESSION_REPLY_KEY_BYTES + SEAL_BYTES, revision)
  SCRATCH[flagAt] = 1
  const end = copyInto(SCRATCH, writeVarint(SCRATCH, flagAt + 1, value.length), value, 0, value.length)
  return sealInBlock(machine.checksum, SCRATCH, 0, SESSION_REPLY_KEY_BYTES, end)
}

export function loadSession(machine: Machine, { key, value }: StoreRow): void {
  const id = parseSessionKey(key)
  if (id === null) throw new CorruptRecordError(key, 'not a session')
  const input = new ByteReader(openRow(machine.checksum, key, value))
  const session = addSession(machine.sessions, id, leaseId(input.u64()))
  session.acknowledgedBelow = input.varint()
  input.end()
}

export function loadReply(machine: Machine, { key, value }: StoreRow): void {
  const at = parseSessionReplyKey(key)
  const session = at === null ? undefined : machine.sessions.byId.get(at.session)
  if (at === null || session === undefined) throw new CorruptRecordError(key, 'not an answer of a session')
  const input = new ByteReader(openRow(machine.checksum, key, value))
  const reply = readKeptReply(input)
  input.end()
  keepReply(machine.sessions, session, at.sequence, reply)
}
