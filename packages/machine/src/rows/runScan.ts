import { assert, type StoreWrite } from '@kvorum/model'
import type { Layer, LayerView } from './layer.js'
import type { SortedRun } from './sortedRuns.js'

/** Walks the rows of one run of a layer in the order of their keys, the newest of each. */
export class RunScan {
  /** The row that it stands at; null: it is at its end. */
  key: string | null = null
  readonly #layer: Layer
  readonly #size: number
  readonly #run: SortedRun
  readonly #end: string
  readonly #reverse: boolean
  #at: number
  #row = -1

  /** From `start` up to `end`, or, in reverse, from before `start` down to `end`. */
  constructor({ layer, size }: LayerView, run: SortedRun, start: string, end: string, reverse: boolean) {
    this.#layer = layer
    this.#size = size
    this.#run = run
    this.#end = end
    this.#reverse = reverse
    const first = firstNotBelow(this.#run.keys, start)
    this.#at = reverse ? first - 1 : first
    this.advance()
  }

  get write(): StoreWrite {
    assert(this.key !== null, () => 'a scan that has ended has no row')
    return { key: this.#layer.keyAt(this.#row), value: this.#layer.valueAt(this.#row) }
  }

  advance(): void {
    const { keys } = this.#run
    while (this.#at >= 0 && this.#at < keys.length) {
      const key = keys[this.#at]!
      if (this.#reverse ? key < this.#end : key >= this.#end) break
      this.#row = this.#take(key)
      if (this.#row >= 0) {
        this.key = key
        return
      }
    }
    this.key = null
  }

  /** The newest row of a key that the view has, or -1; goes behind the last one of the key. */
  #take(key: string): number {
    const { keys, rows } = this.#run
    const step = this.#reverse ? -1 : 1
    let found = -1
    for (; keys[this.#at] === key; this.#at += step) {
      const row = rows[this.#at]!
      if (row < this.#size && row > found) found = row
    }
    return found
  }
}

function firstNotBelow(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (keys[middle]! < key) low = middle + 1
    else high = middle
  }
  return low
}
