import { assert, type StoreWrite } from '@kvorum/model'
import { compareRows, compareRowTo } from './keyOrder.js'
import type { Layer, LayerView } from './layer.js'
import type { SortedRun } from './sortedRuns.js'

/** Walks the rows of one run of a layer in the order of their keys, the newest of each. */
export class RunScan {
  readonly #layer: Layer
  readonly #size: number
  readonly #run: SortedRun
  readonly #step: 1 | -1
  /** The key at which the walk ends; in reverse, the last that it includes. */
  readonly #end: Uint8Array
  #at: number
  #row = -1

  /** The keys from `gte` up to `lt`, or the same in reverse. */
  constructor({ layer, size }: LayerView, run: SortedRun, gte: Uint8Array, lt: Uint8Array, reverse: boolean) {
    this.#layer = layer
    this.#size = size
    this.#run = run
    this.#step = reverse ? -1 : 1
    this.#end = reverse ? gte : lt
    this.#at = reverse ? firstNotBelow(layer, run, lt) - 1 : firstNotBelow(layer, run, gte)
    this.advance()
  }

  get isOver(): boolean {
    return this.#row < 0
  }

  get write(): StoreWrite {
    assert(!this.isOver, () => 'a scan that has ended has no row')
    return { key: this.#layer.keyAt(this.#row), value: this.#layer.valueAt(this.#row) }
  }

  /** Negative if its row comes before the other's in the direction of the walk; 0 if they have the same key. */
  compare(other: RunScan): number {
    return this.#step * compareRows(this.#layer, this.#row, other.#layer, other.#row)
  }

  advance(): void {
    this.#row = -1
    while (this.#row < 0 && this.#hasNext()) this.#row = this.#takeKey()
  }

  #hasNext(): boolean {
    if (this.#at < 0 || this.#at >= this.#run.length) return false
    const order = compareRowTo(this.#layer, this.#run[this.#at]!, this.#end)
    return this.#step > 0 ? order < 0 : order >= 0
  }

  /** Goes past all rows of the next key. Returns the newest that the view has, or -1. */
  #takeKey(): number {
    const first = this.#at
    const last = this.#lastOfKey()
    this.#at = last + this.#step
    for (let at = Math.max(first, last); at >= Math.min(first, last); at--)
      if (this.#run[at]! < this.#size) return this.#run[at]!
    return -1
  }

  /** Most keys have one row. A busy one can have thousands, so their end is found by bisection. */
  #lastOfKey(): number {
    const row = this.#run[this.#at]!
    let same = this.#at
    let other = this.#step > 0 ? this.#run.length : -1
    for (let next = same + this.#step; Math.abs(other - same) > 1; next = (same + other) >> 1) {
      if (this.#layer.haveSameKey(row, this.#run[next]!)) same = next
      else other = next
    }
    return same
  }
}

function firstNotBelow(layer: Layer, run: SortedRun, key: Uint8Array): number {
  let low = 0
  let high = run.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareRowTo(layer, run[middle]!, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
