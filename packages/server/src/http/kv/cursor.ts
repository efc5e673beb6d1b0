import { createHash } from 'node:crypto'
import { LIMITS, MalformedError, ok, prefixRange, refuse, type KeyValue, type Result } from '@kvorum/model'
import type { Calls } from './calls.js'
import { rangeFields } from './reads.js'

/**
 * Where a page of a list has ended. It has to fit in a URL, so a long key is not written out but looked up again:
 *
 *     <revision>.<key>
 *     <revision>.<first bytes of the key after the prefix>.<revision of its last change>.<hash of the key>
 */
const CURSOR = /^([1-9]\d{0,15})\.([\w-]*)(?:\.([1-9]\d{0,15})\.([\w-]+))?$/

/** The revision of a list, and the last key of it that the client has. */
export interface Place {
  readonly revision: number
  readonly last: Uint8Array
}

interface List {
  readonly prefix: Uint8Array
  readonly maxAgeMs: number
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url')
const hashOf = (key: Uint8Array): string => createHash('sha256').update(key).digest('base64url')

export function cursorOf(revision: number, { key, mod }: KeyValue, prefix: Uint8Array): string {
  if (key.length <= LIMITS.httpCursorKeyBytesMax) return `${revision}.${textOf(key)}`
  const beginning = key.subarray(prefix.length, prefix.length + LIMITS.httpCursorKeyBytesMax)
  return `${revision}.${textOf(beginning)}.${mod}.${hashOf(key)}`
}

/** Throws MalformedError. */
export async function placeOf(calls: Calls, cursor: string, list: List): Promise<Result<Place>> {
  const [, at, text = '', mod, hash] = CURSOR.exec(cursor) ?? []
  if (!Number.isSafeInteger(Number(at)) || !Number.isSafeInteger(Number(mod ?? 0))) throw notValid()
  const [revision, bytes, { prefix }] = [Number(at), Buffer.from(text, 'base64url'), list]
  if (mod === undefined) {
    if (bytes.length === 0 || !bytes.subarray(0, prefix.length).equals(prefix)) throw notValid()
    return ok({ revision, last: bytes })
  }
  const answer = await calls.ask('etcdserverpb.KV/Range', {
    ...rangeFields(prefixRange(Buffer.concat([prefix, bytes]))),
    revision,
    min_mod_revision: Number(mod),
    max_mod_revision: Number(mod),
    keys_only: true,
    max_age_ms: list.maxAgeMs,
  })
  if (!answer.ok) return answer
  const { reply } = answer.value
  if (reply.kind !== 'op' || reply.op.kind !== 'range') return refuse('internal')
  const last = reply.op.kvs.find(({ key }) => hashOf(key) === hash)
  if (last === undefined) throw notValid()
  return ok({ revision, last: last.key })
}

const notValid = (): MalformedError =>
  new MalformedError('?cursor is not valid for this prefix: use the cursor from the previous page')
