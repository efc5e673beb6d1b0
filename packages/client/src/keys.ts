import { isUint8Array } from 'node:util/types'
import { compareBytes, copyBytes, EMPTY, prefixEnd, utf8 } from '@kvorum/model'
import { isOn } from './arguments.js'
import { Entry } from './entry.js'
import { invalid } from './error.js'
import { shown } from './numbers.js'

/** Strings are encoded as UTF-8. */
export type Bytes = string | Uint8Array

/**
 * Selects keys: a single key, all keys with a prefix, a range that excludes its end (without an end: up to the last key), or
 * all keys. An explicit `undefined` as the end and unknown properties are rejected, to avoid selecting the wrong range.
 */
export type Keys =
  | Bytes
  | { readonly key: Bytes }
  | { readonly prefix: Bytes }
  | { readonly start: Bytes; readonly end?: Bytes }
  | { readonly all: true }

/** Half of a surrogate pair, which has no UTF-8: it would be stored as another character. */
const HALF = /\p{Surrogate}/u

/** As bytes of our own, which the caller cannot change any more. `what` begins the sentence of a refusal. */
export function bytesOf(what: string, given: Bytes): Uint8Array {
  if (typeof given === 'string') {
    if (HALF.test(given))
      throw invalid(`${what} contains half of a surrogate pair, which cannot be encoded as UTF-8`)
    return utf8(given)
  }
  if (isUint8Array(given)) return copyBytes(given)
  throw invalid(`${what} must be text or a Uint8Array, not ${shown(given)}`)
}

/** Copies bytes. Anything else is left for `bytesOf` to check. */
export const ownBytes = (given: Bytes): Bytes => (isUint8Array(given) ? copyBytes(given) : given)

/** The same keys, with bytes of their own. */
export function ownKeys(keys: Keys): Keys {
  if (typeof keys !== 'object' || keys === null || isUint8Array(keys)) return ownBytes(keys)
  if (keys instanceof Entry) return { key: copyBytes(keys.key) }
  return Object.fromEntries(
    Object.entries(keys).map(([name, given]) => [name, ownBytes(given as Bytes)]),
  ) as Keys
}

/** In requests one zero byte is "from here to the end" as an end, and "from the first key" as a key. */
const ZERO: Uint8Array = new Uint8Array(1)

export interface RequestKeys {
  readonly key: Uint8Array
  readonly range_end: Uint8Array
}

export function requestKeys(keys: Keys): RequestKeys {
  if (typeof keys === 'string' || isUint8Array(keys)) return point(keys)
  if (typeof keys !== 'object' || keys === null) throw invalid(`keys cannot be ${shown(keys)}; ${FORMS}`)
  // What was read names itself, and so does a copy of it.
  if (isRow(keys)) return point(keys.key)
  const form = Object.keys(keys).sort().join()
  if (form === 'prefix' && 'prefix' in keys) return prefixed(bytesOf('a prefix', keys.prefix))
  if (form === 'all' && 'all' in keys && isOn(keys.all)) return { key: ZERO, range_end: ZERO }
  if (form === 'start' && 'start' in keys) return { key: startOf(keys.start), range_end: ZERO }
  if (form === 'end,start' && 'start' in keys) return between(keys.start, keys.end)
  throw invalid(`keys cannot be selected with { ${form.replaceAll(',', ', ')} }; ${FORMS}`)
}

const isRow = (keys: object): keys is { readonly key: Bytes } =>
  keys instanceof Entry || ('key' in keys && Object.keys(keys).every(name => ROW_NAMES.has(name)))
const ROW_NAMES: ReadonlySet<string> = new Set<keyof Entry>([
  'key',
  'value',
  'createRevision',
  'modRevision',
  'version',
  'lease',
])

const FORMS =
  'use a key, { key }, { prefix }, { start, end }, { start } for an open-ended range, or { all: true }'

/** Exactly one key. */
export function point(key: Bytes): RequestKeys {
  const bytes = bytesOf('a key', key)
  if (bytes.length === 0) throw invalid('a key cannot be empty')
  return { key: bytes, range_end: EMPTY }
}

const prefixed = (prefix: Uint8Array): RequestKeys => ({
  key: nonEmpty(prefix),
  range_end: prefixEnd(prefix) ?? ZERO,
})

const nonEmpty = (bytes: Uint8Array): Uint8Array => (bytes.length === 0 ? ZERO : bytes)
const startOf = (start: Bytes): Uint8Array => nonEmpty(bytesOf('the start of a range', start))

function between(start: Bytes, given: Bytes | undefined): RequestKeys {
  if (given === undefined)
    throw invalid('the end of a range is undefined; leave it out for an open-ended range')
  const key = startOf(start)
  const end = bytesOf('the end of a range', given)
  // No key is before these two; in a request they would mean all keys from the start on.
  if (end.length === 0 || compareBytes(end, ZERO) === 0)
    throw invalid('the end of a range is before every key; leave it out for an open-ended range')
  return { key, range_end: end }
}
