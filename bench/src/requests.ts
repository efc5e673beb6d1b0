import {
  listRequest,
  METHOD,
  putManyRequest,
  putRequest,
  rangeRequest,
  serializableRequest,
  swapRequest,
} from './messages.js'

/**
 * Random requests over a space of keys: one encoded template whose key digits (and, for puts, the first bytes
 * of the value) are overwritten for every request. `next` returns the same buffer each time.
 */
export interface Requests {
  readonly path: string
  /** A shorter response message cannot be right: for reads, it must hold the value. */
  readonly responseBytesMin: number
  readonly next: () => Buffer
}

export interface KeySpace {
  readonly prefix: string
  readonly keys: number
  readonly valueBytes: number
  /** Filled with values that have nothing in common. Otherwise only their first bytes differ, and a store can compress them. */
  readonly distinct?: boolean
}

const DIGITS = 10

export const keyOf = (space: KeySpace, index: number): Buffer =>
  Buffer.from(`${space.prefix}${String(index).padStart(DIGITS, '0')}`, 'latin1')

/** xorshift32: the same requests for every system and cheap enough not to matter. */
export function randomIndexes(seed: number): (below: number) => number {
  let state = seed >>> 0 || 1
  return below => {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    return (state >>> 0) % below
  }
}

export function patchDigits(message: Buffer, at: number, index: number): void {
  let rest = index
  for (let place = at + DIGITS - 1; place >= at; place--) {
    message[place] = 0x30 + (rest % 10)
    rest = Math.floor(rest / 10)
  }
}

/** Incompressible, the same in every run. */
export function valueBytes(length: number, seed: number): Buffer {
  const random = randomIndexes(seed)
  const value = Buffer.alloc(length)
  for (let i = 0; i < length; i++) value[i] = random(256)
  return value
}

export function randomPuts(space: KeySpace, seed: number): Requests {
  const random = randomIndexes(seed)
  const message = putRequest(keyOf(space, 0), valueBytes(space.valueBytes, seed))
  const keyAt = message.indexOf(keyOf(space, 0)) + space.prefix.length
  const valueAt = message.length - space.valueBytes
  let count = 0
  return {
    path: METHOD.put,
    responseBytesMin: 1,
    next: () => {
      patchDigits(message, keyAt, random(space.keys))
      if (space.valueBytes >= 4) message.writeUInt32BE(++count >>> 0, valueAt)
      return message
    },
  }
}

/** Linearizable, as is every range that does not say otherwise. */
export const randomReads = (space: KeySpace, seed: number): Requests =>
  readsLike(rangeRequest(keyOf(space, 0)), space, seed)

export const randomSerializableReads = (space: KeySpace, seed: number): Requests =>
  readsLike(serializableRequest(keyOf(space, 0)), space, seed)

function readsLike(message: Buffer, space: KeySpace, seed: number): Requests {
  const random = randomIndexes(seed)
  const keyAt = message.indexOf(keyOf(space, 0)) + space.prefix.length
  return {
    path: METHOD.range,
    responseBytesMin: space.valueBytes,
    next: () => {
      patchDigits(message, keyAt, random(space.keys))
      return message
    },
  }
}

/** Lists begin among the first so many keys, which fit into the scan cache. */
const LISTED_KEYS = 20_000

/** Ranges of so many adjacent keys. With a limit, the rest of the range is counted. */
export const randomLists =
  (keys: number, limit = 0) =>
  (space: KeySpace, seed: number): Requests => {
    const random = randomIndexes(seed)
    const length = Math.min(keys, space.keys)
    const starts = Math.min(LISTED_KEYS, space.keys - length + 1)
    const message = listRequest(keyOf(space, 0), keyOf(space, 0), limit)
    const [startAt, endAt] = digitsIn(message, space) as [number, number]
    return {
      path: METHOD.range,
      responseBytesMin: space.valueBytes * Math.min(length, limit || length),
      next: () => {
        const start = random(starts)
        patchDigits(message, startAt, start)
        patchDigits(message, endAt, start + length)
        return message
      },
    }
  }

/** Compare-and-swap transactions, all of which succeed. */
export function randomSwaps(space: KeySpace, seed: number): Requests {
  const random = randomIndexes(seed)
  const message = swapRequest(keyOf(space, 0), valueBytes(space.valueBytes, seed))
  const places = digitsIn(message, space)
  return {
    path: METHOD.txn,
    responseBytesMin: 1,
    next: () => {
      const index = random(space.keys)
      for (const at of places) patchDigits(message, at, index)
      return message
    },
  }
}

/** Where the digits are, wherever the message has the first key. */
function digitsIn(message: Buffer, space: KeySpace): number[] {
  const key = keyOf(space, 0)
  const places: number[] = []
  for (let at = message.indexOf(key); at >= 0; at = message.indexOf(key, at + key.length))
    places.push(at + space.prefix.length)
  return places
}

/** etcd's own default for the operations of one transaction. */
const PUTS_PER_TXN = 128

/** Transactions that fill the space in order, each key once. */
export function* fillRequests(space: KeySpace): Generator<Buffer> {
  const shared = valueBytes(space.valueBytes, 7)
  for (let from = 0; from < space.keys; from += PUTS_PER_TXN) {
    const puts: Buffer[] = []
    for (let index = from; index < Math.min(from + PUTS_PER_TXN, space.keys); index++) {
      const value = space.distinct === true ? valueBytes(space.valueBytes, index + 1) : shared
      if (space.valueBytes >= 4) value.writeUInt32BE(index, 0)
      puts.push(putRequest(keyOf(space, index), value))
    }
    yield putManyRequest(puts)
  }
}
