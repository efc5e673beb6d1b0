import { SortedKeys } from './sortedKeys.js'
import type { Block, DataBlock, KeyString } from './tableFormat.js'

/** Where the data blocks of a table are. A large store has hundreds of thousands, so they have no objects of their own. */
export class BlockIndex {
  readonly count: number
  /** Of all blocks but the last, whose bound LevelDB rounds up so far that it shares no prefix with the others. */
  readonly #bounds: SortedKeys
  /** Start and length of each. */
  readonly #places: Uint32Array

  constructor(blocks: readonly DataBlock[]) {
    this.count = blocks.length
    this.#bounds = new SortedKeys(blocks.slice(0, -1).map(({ bound }) => bound))
    this.#places = new Uint32Array(2 * blocks.length)
    for (const [number, { start, length }] of blocks.entries()) {
      this.#places[2 * number] = start
      this.#places[2 * number + 1] = length
    }
  }

  /** The first block that may hold the key. */
  firstWith(key: KeyString): number {
    return this.#bounds.firstFrom(key)
  }

  /** The last one: the versions of a key can go on behind a bound that equals it. */
  lastWith(key: KeyString): number {
    return this.#bounds.firstFrom(`${key}\0`)
  }

  block(number: number): Block {
    return { start: this.#places[2 * number]!, length: this.#places[2 * number + 1]! }
  }
}
