import { fromUtf8, isError } from '@kvorum/model'
import { checkFunction } from './arguments.js'
import { invalid, KvorumError } from './error.js'
import { isPromise } from './isPromise.js'
import type { Bytes } from './keys.js'
import { shown } from './numbers.js'

/** Converts values to and from the bytes that are stored. */
export interface Codec<Value> {
  readonly encode: (value: Value) => Bytes
  readonly decode: (bytes: Uint8Array) => Value
}

/** Passes bytes through unchanged. */
export const bytes: Codec<Uint8Array> = { encode: value => value, decode: value => value }

/** Stores strings as UTF-8. */
export const text: Codec<string> = { encode: value => value, decode: fromUtf8 }

/**
 * Stores values as JSON. `check` receives each parsed value and either returns it as a `Value` or throws; a schema
 * library's parse function works well. Without `check`, values are not validated. Reading a value that cannot be parsed
 * or fails the check rejects with ERR_KV_VALUE_INVALID.
 */
export function json<Value>(check?: (stored: unknown) => Value): Codec<Value> {
  if (check !== undefined) checkFunction('the check of json()', check)
  return {
    encode: value => {
      const written = asJson('the value', (): string | undefined => JSON.stringify(value))
      if (written === undefined) throw invalid('the value cannot be serialized as JSON')
      if (written === '{}') checkNothingIsLost(value)
      // A reader would take it for a missing key.
      if (written === 'null' && typeof value === 'number')
        throw invalid(`${value} cannot be serialized as JSON`)
      return written
    },
    decode: stored => {
      const value: unknown = JSON.parse(fromUtf8(stored))
      return check === undefined ? (value as Value) : check(value)
    },
  }
}

/** JSON.stringify writes these as {}, whatever they hold. */
function checkNothingIsLost(value: unknown): void {
  if (isPromise(value)) throw invalid(`the value cannot be serialized as JSON: it is ${shown(value)}`)
  if ((value instanceof Map || value instanceof Set) && value.size > 0 && !('toJSON' in value))
    throw invalid('a Map or Set cannot be serialized as JSON; convert it to an object or an array first')
}

/** Runs `write`, which calls JSON.stringify, and refuses `name` if JSON cannot hold it. */
export function asJson<Written>(name: string, write: () => Written): Written {
  try {
    return write()
  } catch (error) {
    // Bigints and circular structures. Anything else comes from the value's own `toJSON`.
    if (!(error instanceof TypeError)) throw error
    throw invalid(`${name} cannot be serialized as JSON: ${error.message}`)
  }
}

/** Names the key whose value is not what the program expects. */
export function decoded<Value>(codec: Codec<Value>, name: string, stored: Uint8Array): Value {
  try {
    return codec.decode(stored)
  } catch (error) {
    const reason = isError(error) ? error.message : String(error)
    throw new KvorumError('ERR_KV_VALUE_INVALID', `the value of ${name} cannot be read: ${reason}`, {
      cause: error,
    })
  }
}

export function checkCodec<Value>(codec: Codec<Value>): Codec<Value> {
  // One function is enough for a program that only reads, or only writes.
  if (typeof codec?.encode === 'function' || typeof codec?.decode === 'function') return codec
  throw invalid(`values needs a codec, such as json() or { encode, decode }, not ${shown(codec)}`)
}
