import type { KeyString } from './tableFormat.js'

/** As many as a double holds exactly. */
const HEAD_BYTES = 6

/**
 * Keys in order, for a search that touches little memory: in a large store, waiting for memory is most of what a search costs.
 * They are one string, and the first bytes after their common prefix are also kept as numbers, which decide most comparisons.
 */
export class SortedKeys {
  readonly count: number
  readonly #prefix: KeyString
  readonly #heads: Float64Array
  readonly #all: KeyString
  /** Where each key starts in `#all`, and where the last one ends. */
  readonly #starts: Uint32Array

  constructor(keys: readonly KeyString[]) {
    this.count = keys.length
    this.#all = keys.join('')
    this.#prefix = this.#all.slice(0, commonLength(keys[0] ?? '', keys.at(-1) ?? ''))
    this.#heads = new Float64Array(keys.map(key => headOf(key, this.#prefix.length)))
    this.#starts = new Uint32Array(keys.length + 1)
    for (const [at, key] of keys.entries()) this.#starts[at + 1] = this.#starts[at]! + key.length
  }

  /** The first one that is not before `key`; `count` if there is none. */
  firstFrom(key: KeyString): number {
    const prefix = this.#prefix
    if (!key.startsWith(prefix)) return key < prefix ? 0 : this.count
    const head = headOf(key, prefix.length)
    // What `key` shares with one key below it and one above, it shares with all keys between those two.
    let sharedBelow = prefix.length
    let sharedAbove = prefix.length
    let low = 0
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1
      let order = this.#heads[middle]! - head
      if (order === 0) {
        const shared = this.#sharedLength(middle, key, Math.min(sharedBelow, sharedAbove))
        order = this.#orderAt(middle, key, shared)
        if (order < 0) sharedBelow = shared
        else sharedAbove = shared
      }
      if (order < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The first `known` bytes are not compared again. */
  #sharedLength(position: number, key: KeyString, known: number): number {
    const start = this.#starts[position]!
    const end = Math.min(this.#starts[position + 1]! - start, key.length)
    let at = known
    while (at < end && this.#all.charCodeAt(start + at) === key.charCodeAt(at)) at++
    return at
  }

  /** Negative if the key at `position` is before `key`. They first differ, or one of them ends, at `at`. */
  #orderAt(position: number, key: KeyString, at: number): number {
    const start = this.#starts[position]!
    const length = this.#starts[position + 1]! - start
    if (at === length || at === key.length) return length - key.length
    return this.#all.charCodeAt(start + at) - key.charCodeAt(at)
  }
}

function commonLength(a: KeyString, b: KeyString): number {
  let length = 0
  while (length < a.length && a[length] === b[length]) length++
  return length
}

function headOf(key: KeyString, from: number): number {
  let head = 0
  for (let at = from; at < from + HEAD_BYTES; at++)
    head = head * 256 + (at < key.length ? key.charCodeAt(at) : 0)
  return head
}
