import { isUint8Array } from 'node:util/types'
import { concatBytes, EMPTY, prefixEnd } from '@kvorum/model'
import type { Channel } from './channel.js'

/** As the end of a range: up to the last key. */
const ZERO: Uint8Array = new Uint8Array(1)

/** Carries the same calls with `prefix` in front of each key, and takes it off the keys of the answers. */
export function below(channel: Channel, prefix: Uint8Array): Channel {
  const { onto, off } = changesFor(prefix)
  const whole = channel.part?.whole ?? channel
  const part = { whole, prefix: concatBytes(channel.part?.prefix ?? EMPTY, prefix) }
  // Streams get all prefixes at once. If each namespace wrapped `encode`, they would be added in reverse order.
  const streamed = changesFor(part.prefix)
  return {
    settings: channel.settings,
    closing: channel.closing,
    part,
    fences: channel.fences,
    unary: async (method, request, kind, options) =>
      changed(off, await channel.unary(method, changed(onto, request), kind, options)),
    stream: (method, use) =>
      whole.stream(
        {
          path: method.path,
          encode: request => method.encode(changed(streamed.onto, request)),
          decode: bytes => changed(streamed.off, method.decode(bytes)),
        },
        use,
      ),
  }
}

function changesFor(prefix: Uint8Array): { readonly onto: Change; readonly off: Change } {
  const end = prefixEnd(prefix) ?? ZERO
  const isLast = (given: Uint8Array): boolean => given.length === 1 && given[0] === 0
  const onto: Change = {
    key: key => concatBytes(prefix, key),
    end: given => (given.length === 0 ? EMPTY : isLast(given) ? end : concatBytes(prefix, given)),
    has: () => true,
  }
  const off: Change = {
    key: key => key.subarray(prefix.length),
    end: given => given,
    has: key => Buffer.compare(key.subarray(0, prefix.length), prefix) === 0,
  }
  return { onto, off }
}

interface Change {
  readonly key: (key: Uint8Array) => Uint8Array
  readonly end: (end: Uint8Array) => Uint8Array
  /** Of the keys of a lease: those that lie elsewhere are left out. */
  readonly has: (key: Uint8Array) => boolean
}

/** In messages of the API keys always have the same three names, at whatever depth. */
function changed<Value>(change: Change, value: Value): Value {
  if (typeof value !== 'object' || value === null || isUint8Array(value)) return value
  if (Array.isArray(value)) return value.map(each => changed(change, each) as unknown) as Value
  const fields = Object.entries(value).map(([name, field]: [string, unknown]) => {
    if (name === 'key') return [name, change.key(field as Uint8Array)]
    if (name === 'range_end') return [name, change.end(field as Uint8Array)]
    if (name === 'keys' && Array.isArray(field))
      return [name, (field as Uint8Array[]).filter(change.has).map(change.key)]
    return [name, changed(change, field)]
  })
  return Object.fromEntries(fields) as Value
}
