import { ByteReader, MalformedError } from './codec.js'
import { isOfSession, isStamped, isWriteOfOneKey, readSessionTag, type SessionTag } from './command.js'

/**
 * Where key and value lie in the bytes of a command that puts one key and asks for nothing else: no lease, no version
 * from before. Most of what a log holds is that, and need not be decoded into objects.
 */
export interface PlainPut {
  readonly data: Buffer
  /** As in the command's header. */
  readonly authRevision: number | null
  readonly session: SessionTag | null
  /** The revision that the oracle gave it; null: none. */
  readonly stamp: number | null
  readonly keyStart: number
  readonly keyEnd: number
  readonly valueStart: number
  readonly valueEnd: number
}

/** Behind format, kind and flags. */
const BODY_AT = 3
/** A lease and three flags, none of which is set. */
const TAIL_BYTES = 11

/** Null: the command is another one, or malformed, which whoever decodes it says. */
export function plainPut(data: Uint8Array): PlainPut | null {
  if (!Buffer.isBuffer(data)) return null
  const hasUser = (data[2]! & 1) === 1
  const tagAt = hasUser ? behindNumber(data, BODY_AT) : BODY_AT
  const tag = isOfSession(data) ? tagIn(data, tagAt) : null
  if (tag === null && isOfSession(data)) return null
  const stampAt = tag?.end ?? tagAt
  const opAt = isStamped(data) ? behindStamp(data, stampAt) : stampAt
  if (!isWriteOfOneKey(data, opAt)) return null
  const keyStart = behindNumber(data, opAt + 1)
  const keyEnd = keyStart + numberAt(data, opAt + 1)
  const valueStart = behindNumber(data, keyEnd)
  const valueEnd = valueStart + numberAt(data, keyEnd)
  if (valueEnd + TAIL_BYTES !== data.length) return null
  for (let at = valueEnd; at < data.length; at++) if (data[at] !== 0) return null
  const authRevision = hasUser ? numberAt(data, BODY_AT) : null
  // NaN: a number in a form that is not ours, or a longer one.
  if (authRevision !== null && !(authRevision >= 0)) return null
  const stamp = opAt === stampAt ? null : stampIn(data, stampAt, opAt)
  return { data, authRevision, session: tag?.session ?? null, stamp, keyStart, keyEnd, valueStart, valueEnd }
}

/** Null: there is none, whatever the flags say. */
function tagIn(data: Buffer, at: number): { readonly session: SessionTag; readonly end: number } | null {
  const input = new ByteReader(data, at)
  try {
    return { session: readSessionTag(input), end: data.length - input.remaining }
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

/** A varint of up to three bytes, written as short as can be; NaN for any other. */
function numberAt(data: Buffer, at: number): number {
  const first = data[at] ?? NaN
  if (first < 0x80) return first
  const second = data[at + 1] ?? NaN
  if (second < 0x80) return second === 0 ? NaN : (first & 0x7f) + second * 0x80
  const third = data[at + 2] ?? NaN
  return third < 0x80 && third > 0 ? (first & 0x7f) + (second & 0x7f) * 0x80 + third * 0x40_00 : NaN
}

function behindNumber(data: Buffer, at: number): number {
  if (data[at]! < 0x80) return at + 1
  return data[at + 1]! < 0x80 ? at + 2 : at + 3
}

/** Every number of so many bytes is exact. */
const STAMP_BYTES_MAX = 7

/** NaN: it is longer, or not as short as can be. */
function behindStamp(data: Buffer, from: number): number {
  let at = from
  while (data[at]! >= 0x80 && at - from < STAMP_BYTES_MAX) at++
  return at - from === STAMP_BYTES_MAX || data[at] === 0 ? NaN : at + 1
}

function stampIn(data: Buffer, from: number, to: number): number {
  let stamp = 0
  for (let at = to - 1; at >= from; at--) stamp = stamp * 0x80 + (data[at]! & 0x7f)
  return stamp
}
