import type { KeyValue } from '@kvorum/model'

/** What keys take: their number, and the bytes of keys and values. Of a change it may be negative. */
export interface Amount {
  readonly bytes: number
  readonly keys: number
}

export const UNITS = ['bytes', 'keys'] as const
export type Unit = (typeof UNITS)[number]

export const NOTHING: Amount = { bytes: 0, keys: 0 }

export const entryOf = ({ key, value }: Pick<KeyValue, 'key' | 'value'>): Amount => ({
  bytes: key.length + value.length,
  keys: 1,
})

export const plus = (a: Amount, b: Amount): Amount => ({ bytes: a.bytes + b.bytes, keys: a.keys + b.keys })
export const minus = (a: Amount, b: Amount): Amount => ({ bytes: a.bytes - b.bytes, keys: a.keys - b.keys })

/** The larger of both in each unit. */
export const larger = (a: Amount, b: Amount): Amount => ({
  bytes: Math.max(a.bytes, b.bytes),
  keys: Math.max(a.keys, b.keys),
})

export const sumOf = (amounts: readonly Amount[]): Amount => amounts.reduce(plus, NOTHING)
